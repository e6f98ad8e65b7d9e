/** Rooms whose hosts call `serve`, on a test network with data directories. */
import { onTestFinished } from "vitest";
import { type HostOptions, type KeyHandler, openShards, type Shards } from "../../../src/durable/shards/index.ts";
import { Runtime } from "../../../src/durable/shards/runtime.ts";
import { createTestNetwork, type HearsayError, json, type Peer, type TestNetwork } from "../../../src/index.ts";

/** A process that serves the rooms. */
export interface Server {
  readonly peer: Peer;
  readonly rooms: Shards;
  readonly errors: HearsayError[];
  stop(): Promise<void>;
  /** Waits in virtual time. */
  sleep(ms: number): Promise<void>;
}

/** Counts the calls of each key, except those that say `read`. */
export const counter: KeyHandler<number> = (call) => {
  if (call.text() !== "read") call.state = (call.state ?? 0) + 1;
  return json(call.state ?? 0);
};

/** Enough keys to reach every host. */
export const keys: readonly string[] = Array.from({ length: 12 }, (_, index) => `room-${index}`);

/** A network with one peer for each directory. */
export async function networkOf(...dataDir: string[]): Promise<TestNetwork> {
  const network = await createTestNetwork({ dataDir, latencyMs: [1, 3] });
  onTestFinished(() => network.close());
  return network;
}

/** Makes a peer serve the rooms, without letting time pass. */
export function serve<State = number>(
  peer: Peer,
  handler = counter as unknown as KeyHandler<State>,
  { count = 12, ...options }: HostOptions & { readonly count?: number } = {},
): Server {
  const rooms = openShards(peer, "rooms", { count });
  const errors: HearsayError[] = [];
  const stop = rooms.serve(handler, { onError: (error) => errors.push(error as HearsayError), ...options });
  return { peer, rooms, errors, stop, sleep: (ms) => new Runtime(peer).sleep(ms) };
}

/** Calls each key once. @returns the different replies and error codes */
export async function callAll(
  network: TestNetwork,
  { rooms }: Pick<Server, "rooms">,
  payload = "",
): Promise<unknown[]> {
  const calls = keys.map((key) => outcomeOf(rooms.request(key, payload)));
  return [...new Set(await network.until(Promise.all(calls)))].sort();
}

/** The reply as JSON, or the code of the error. */
export function outcomeOf(call: ReturnType<Shards["request"]>): Promise<unknown> {
  return call.then(
    (answer) => answer.json(),
    ({ code }) => code,
  );
}

/** A key whose shard runs at this host. */
export function keyAt({ rooms, peer }: Server): string {
  const { shards } = rooms.placement().find((host) => host.peer.id === peer.id)!;
  return keys.find((key) => shards.includes(rooms.shardOf(key)))!;
}
