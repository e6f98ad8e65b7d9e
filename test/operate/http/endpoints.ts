/** Endpoints of real peers, seeds and networks, for tests. They end with the test. */

import { createParser } from "eventsource-parser";
import { peerSubject } from "../../../src/operate/http/peer-subject.ts";
import { SeedSubject } from "../../../src/operate/http/seed-subject.ts";
import { type Endpoint, type EndpointOptions, startEndpoint } from "../../../src/operate/http/server.ts";
import type { Subject } from "../../../src/operate/http/subject.ts";
import { LocalNetwork, type NetworkDialect } from "../../../src/operate/local-network/local-network.ts";
import { NetworkSubject } from "../../../src/operate/local-network/subject.ts";
import type { SecurityOptions } from "../../../src/peer/net/security/security-options.ts";
import type { PeerTuning } from "../../../src/protocol/core/config.ts";
import { createSeed } from "../../../src/runtime/create-seed.ts";
import { type StartedPeer, startPeer } from "../../../src/runtime/start/start-peer.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { patienceMs, until } from "../../support/patience.ts";

type Options = Partial<EndpointOptions>;

/** An endpoint, and how to call it. */
export interface Scene {
  readonly endpoint: Endpoint;
  readonly subject: Subject;
  /** Sends a GET request for a path that starts with `/`. */
  get(path: string, init?: RequestInit): Promise<Response>;
  /** Sends JSON to a path. */
  post(path: string, body?: unknown, headers?: Record<string, string>): Promise<Response>;
}

/** Two peers that are linked, and the endpoint of the first. */
export interface PeerScene extends Scene {
  readonly first: StartedPeer;
  readonly second: StartedPeer;
}

export async function peerScene(
  options: Options = {},
  common: SecurityOptions & { readonly config?: PeerTuning; readonly zone?: string } = {},
): Promise<PeerScene> {
  const listen = { host: "127.0.0.1" };
  const first = await startPeer({ ...common, listen, tags: { role: "worker", zone: "a" } });
  closedAtEnd(first.peer);
  await first.join();
  const second = await startPeer({ ...common, listen, peers: [first.peer.address] });
  closedAtEnd(second.peer);
  await second.join();
  await first.peer.ready();
  const scene = await sceneOf(peerSubject(first), options);
  return { ...scene, first, second };
}

/** A seed with one registered peer, and its endpoint. */
export async function seedScene(options: Options = {}): Promise<Scene> {
  let subject: SeedSubject | undefined;
  const seed = await createSeed({ listen: { host: "127.0.0.1" }, onEvent: (event) => subject?.event(event) });
  subject = new SeedSubject(closedAtEnd(seed));
  const { peer, join } = await startPeer({ listen: { host: "127.0.0.1" }, seeds: [seed.address] });
  closedAtEnd(peer);
  await join();
  return sceneOf(subject, options);
}

/** A network in this process, and its endpoint. */
export interface NetworkScene extends Scene {
  readonly network: LocalNetwork;
}

export async function networkScene(
  peers: number,
  options: Options = {},
  config: PeerTuning = {},
  dialect: NetworkDialect = "native",
  // The timeout of a classic test is shorter than its interval, and one miss takes the link out of the overlay.
  livenessMs = dialect === "native" ? 200 : undefined,
): Promise<NetworkScene> {
  const network = await LocalNetwork.start({ seeds: 1, peers, dialect, livenessMs, config });
  closedAtEnd(network);
  await until(() => network.connected, "the network is connected");
  const subject = new NetworkSubject(network, { dialect, onAdded: () => {} });
  const scene = await sceneOf(subject, options);
  return { ...scene, network };
}

async function sceneOf(subject: Subject, options: Options): Promise<Scene> {
  const endpoint = await startEndpoint(subject, {
    port: 0,
    onError: (error) => console.error(error),
    ...options,
  });
  closedAtEnd(endpoint);
  const get = (path: string, init: RequestInit = {}) => {
    // The server closes an idle connection after 5 s. On a busy machine, a request could race with that.
    const headers = { Connection: "close", ...(init.headers as Record<string, string> | undefined) };
    return fetch(`${endpoint.url}${path.slice(1)}`, { ...init, headers });
  };
  return {
    endpoint,
    subject,
    get,
    post: (path, body = {}, headers = {}) =>
      get(path, {
        method: "POST",
        headers: { "Content-Type": "application/json", ...headers },
        body: typeof body === "string" ? body : JSON.stringify(body),
      }),
  };
}

/** The JSON of an answer. */
// biome-ignore lint/suspicious/noExplicitAny: tests look at whatever came
export async function json(response: Response): Promise<any> {
  return response.json();
}

/** Reads an event stream until the wanted events have arrived, and then closes it. */
export async function eventsUntil(
  response: Response,
  isEnough: (events: readonly StreamedEvent[]) => boolean,
): Promise<StreamedEvent[]> {
  const events: StreamedEvent[] = [];
  const parser = createParser({
    onEvent: ({ event, id, data }) => events.push({ type: event!, id, body: JSON.parse(data) }),
  });
  const texts = response.body!.pipeThrough(new TextDecoderStream(), { signal: AbortSignal.timeout(patienceMs) });
  let cause: unknown = "the stream ended";
  try {
    for await (const text of texts) {
      parser.feed(text);
      if (isEnough(events)) return events;
    }
  } catch (error) {
    cause = error;
  }
  throw new Error(`too little after ${events.map(({ type }) => type).join(", ")}`, { cause });
}

/** An event as it was received. */
export interface StreamedEvent {
  readonly type: string;
  readonly id: string | undefined;
  // biome-ignore lint/suspicious/noExplicitAny: tests look at whatever came
  readonly body: any;
}
