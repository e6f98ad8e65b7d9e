// Calls and test doubles that compiled with release 1.1, which added zones, shards and `atLeast`.
import { createPeer, type ElectedEvent, type ElectOptions, type OwnersOptions, type PeerCounters } from "hearsay";
import {
  type HostOptions,
  type OpenShard,
  openShards,
  type SavedState,
  type Shard,
  type ShardContext,
  type ShardHost,
  type ShardQuestion,
  type Shards,
  type ShardsOptions,
} from "hearsay/shards";

const peer = await createPeer({ zone: "a", stableName: "rooms-0" });
const spread: Required<OwnersOptions> = { spread: "zones", where: { isSelf: false } };
export const zones: (string | undefined)[] = peer.owners("key", 3, spread).map(({ zone }) => zone);

const elect: Required<ElectOptions> = { atLeast: 2, onError: () => {} };
peer.elect("report", () => {}, elect);
peer.on("elected", (event: ElectedEvent) => void event.name.length);
export const address: string | undefined = peer.electedPeer("report")?.address;

const options: Required<ShardsOptions> = { count: 64, atLeast: 2 };
const hosting: Required<HostOptions> = { timeoutMs: 1_000, successorWaitMs: 0, onError: (error) => void error.message };
const rooms = openShards(peer, "rooms", options);
const open: OpenShard = (_shard, { saved, signal }): Shard => {
  const state = saved?.json<Record<string, string>>() ?? {};
  signal.throwIfAborted();
  return { answer: ({ key }) => state[key], save: () => JSON.stringify(state) };
};
export const stop: () => Promise<void> = rooms.host(open, hosting);
export const text: string = (await rooms.request("lobby", "", { retry: true, timeoutMs: 100 })).text();

// Test doubles.
const saved: SavedState = { payload: new Uint8Array(), text: () => "{}", json: <T>() => ({}) as T };
const context: ShardContext = { saved, signal: new AbortController().signal };
const shard = (await open(0, context)) as Shard;
peer.answer("local", (question) => {
  const keyed: ShardQuestion = Object.assign(question, { key: "lobby" });
  return shard.answer?.(keyed);
});
const host: ShardHost = { peer: peer.peers()[0]!, shards: [0] };
export const double: Shards = {
  name: "rooms",
  count: 1,
  host: () => async () => {},
  request: (key, payload) => peer.request("local", payload, { key }),
  shardOf: () => 0,
  placement: () => [host],
};
export const counters: PeerCounters = { published: 0, delivered: 0, duplicates: 0, gaps: 0, crossZoneBytes: 0 };
