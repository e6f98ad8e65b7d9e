/** All routes of the endpoint. Both the server and the OpenAPI description are made from this table. */

import { now } from "../../peer/net/platform/clock.ts";
import { fieldsOf, mapKeyOf } from "./map-pages.ts";
import { countsOf, keyOf } from "./peer-pages.ts";
import { queueRoutes } from "./queue-routes.ts";
import { RequestFailure, unknownNameFailure } from "./request-failure.ts";
import { get, pageOf, post, type Route, type RouteServices } from "./route.ts";
import * as schemas from "./schemas.ts";
import { storeRoutes } from "./store-routes.ts";
import type { ClassicPages, PeerPages, SeedPages, Subject, WriteRequest } from "./subject.ts";

const everybody = ["peer", "seed", "network"] as const;
const peers = ["peer", "network"] as const;
const seeds = ["seed", "network"] as const;
const network = ["network"] as const;

const actionSummaries = {
  kill: "Ends a peer, like SIGKILL. Other peers are not told.",
  freeze: "Stops a peer, like SIGSTOP.",
  thaw: "Continues a frozen peer.",
  leave: "Makes a peer say goodbye, and end.",
} as const;

const health: readonly Route[] = [
  get("/healthz", {
    kinds: everybody,
    summary: "Whether the process runs. Needs no token.",
    answer: schemas.healthSchema,
    run: ({ services }) => ({ status: "ok", upMs: now() - services.startedAt }),
  }),
  get("/readyz", {
    kinds: everybody,
    summary: "Whether it is ready: 200, or 503 with the reasons. Needs no token.",
    answer: schemas.readinessSchema,
    statuses: [503],
    async run({ services }) {
      await services.subject.settleReadiness?.();
      const reasons = services.subject.notReady();
      const isReady = reasons.length === 0;
      return { status: isReady ? 200 : 503, body: { isReady, reasons } };
    },
  }),
  get("/metrics", {
    kinds: everybody,
    summary: "Metrics for Prometheus.",
    answer: "text/plain",
  }),
];

const readings: readonly Route[] = [
  get("/api/v1/self", {
    kinds: everybody,
    summary: "The peer, seed or network of this endpoint, and its state.",
    answer: schemas.selfSchema,
    async run({ services: { subject, version, hasPlayground } }) {
      await subject.settleReadiness?.();
      const notReady = subject.notReady();
      const isReady = notReady.length === 0;
      return { kind: subject.kind, version, ...subject.self(), now: now(), isReady, notReady, hasPlayground };
    },
  }),
  get("/api/v1/directory", {
    kinds: peers,
    summary: "The member list of one peer; in pages.",
    query: schemas.directoryQuerySchema,
    answer: schemas.directorySchema,
    run({ services, query }) {
      const { who, directory } = peerOf(services.subject, query.peer);
      const all = directory();
      const matching = all.filter(({ status, tags }) => {
        if (query.status !== undefined && !query.status.includes(status)) return false;
        return (query.tag ?? []).every((wanted) => hasTag(tags, wanted));
      });
      const { page, next } = pageOf(matching, keyOf, query);
      return { observer: who, counts: countsOf(all), matching: matching.length, peers: page, next };
    },
  }),
  get("/api/v1/neighbors", {
    kinds: peers,
    summary: "The neighbors of one peer, and the encryption, round-trip time and congestion of its links to them.",
    query: schemas.peerQuerySchema,
    answer: schemas.neighborsSchema,
    run({ services, query }) {
      const { who, sendsStraight, neighbors } = peerOf(services.subject, query.peer);
      return { observer: who, sendsStraight: sendsStraight(), neighbors: neighbors() };
    },
  }),
  get("/api/v1/trees", {
    kinds: peers,
    summary: "The broadcast trees of one peer, the last used first.",
    description: "With direct fan-out (`sendsStraight`), trees are rarely used.",
    query: schemas.peerQuerySchema,
    answer: schemas.treesSchema,
    run({ services, query }) {
      const { who, sendsStraight, trees } = peerOf(services.subject, query.peer);
      return { observer: who, sendsStraight: sendsStraight(), trees: trees() };
    },
  }),
  get("/api/v1/history", {
    kinds: peers,
    summary: "The latest, missing and retained messages of each publisher, at one peer; in pages.",
    query: schemas.historyQuerySchema,
    answer: schemas.historySchema,
    run({ services, query }) {
      const { who, kept, marks } = peerOf(services.subject, query.peer);
      const all = marks();
      // The epoch is padded, so that the keys sort in numeric order.
      const key = ({ origin, epoch }: schemas.WatermarkAnswer) => `${origin.id}-${String(epoch).padStart(16, "0")}`;
      const { page, next } = pageOf(all, key, query);
      return { observer: who, ...kept(), total: all.length, marks: page, next };
    },
  }),
  get("/api/v1/maps", {
    kinds: peers,
    summary: "The shared maps of one peer; in pages.",
    query: schemas.mapsQuerySchema,
    answer: schemas.mapsSchema,
    run({ services, query }) {
      const { who, maps } = peerOf(services.subject, query.peer);
      const all = maps.maps();
      const { page, next } = pageOf(all, mapKeyOf, query);
      return { observer: who, total: all.length, maps: page, next };
    },
  }),
  get("/api/v1/entries", {
    kinds: peers,
    summary: "The current entries of shared maps: values, and who is present where; in pages.",
    query: schemas.entriesQuerySchema,
    answer: schemas.entriesSchema,
    run({ services, query }) {
      const { who, maps } = peerOf(services.subject, query.peer);
      return { observer: who, ...maps.entries(query) };
    },
  }),
  get("/api/v1/counters", {
    kinds: everybody,
    summary: "Counts since the start, and custom metrics.",
    answer: schemas.countersSchema,
    run: ({ services }) => services.subject.counters(),
  }),
  get("/api/v1/config", {
    kinds: everybody,
    summary: "The current tunables.",
    query: schemas.configQuerySchema,
    answer: schemas.configSchema,
    run({ services: { subject }, query }) {
      const isSeed = query.seed !== undefined || (query.peer === undefined && subject.kind === "seed");
      const { who, config } = isSeed ? seedOf(subject, query.seed) : peerOf(subject, query.peer);
      return { kind: isSeed ? "seed" : "peer", of: who, config: config() };
    },
  }),
  get("/api/v1/registrations", {
    kinds: seeds,
    summary: "The peers that are registered with a seed; in pages.",
    query: schemas.registrationsQuerySchema,
    answer: schemas.registrationsSchema,
    run({ services, query }) {
      const { who, registrations } = seedOf(services.subject, query.seed);
      const all = registrations();
      const { page, next } = pageOf(all, ({ address }) => address, query);
      return { seed: who, total: all.length, registrations: page, next };
    },
  }),
  get("/api/v1/network", {
    kinds: network,
    summary: "All peers and seeds of this process, the links between them, and the paths of the latest messages.",
    description: "It includes each seed's list, and the tests that classic peers are missing.",
    query: schemas.networkQuerySchema,
    answer: schemas.networkSchema,
    run: ({ services, query }) => services.subject.network?.(query.messages) ?? unreachableRoute(),
  }),
  get("/api/v1/classic", {
    kinds: network,
    summary: "The neighbors of one classic peer, the tests that they have missed, and its Message List.",
    query: schemas.classicQuerySchema,
    answer: schemas.classicPeerSchema,
    run({ services: { subject }, query }) {
      const { who, neighbors, messageList } = classicPeerOf(subject, query.peer);
      return { observer: who, neighbors: neighbors(), messageList: messageList(query.messages) };
    },
  }),
  get("/api/v1/overview", {
    kinds: peers,
    summary:
      "The whole network: what all peers report about themselves and each other. Peers are asked at most every few seconds.",
    description:
      "It includes their disagreements, and recent failures and stalls. They need no admin endpoint of their own.",
    answer: schemas.overviewSchema,
    run: ({ services }) => services.overview.read(peerOf(services.subject, undefined)),
  }),
  get("/api/v1/topics", {
    kinds: peers,
    summary: "The topics of the whole network: who publishes, reads and answers, rates, and slow subscribers.",
    description: "It lists up to 500 topics. All peers are asked, and need no admin endpoint of their own.",
    answer: schemas.topicsSchema,
    run: ({ services }) => services.topics.read(peerOf(services.subject, undefined)),
  }),
  get("/api/v1/shards", {
    kinds: peers,
    summary: "The sets of shards of the whole network: their hosts, how many shards run, and why others don't.",
    description: "It asks each host whether it still answers, and is cached for about 2 s.",
    answer: schemas.shardsSchema,
    run: ({ services }) => services.shards.read(peerOf(services.subject, undefined)),
  }),
  get("/api/v1/shards/key", {
    kinds: peers,
    summary: "The shard of a key in each set, and the host that serves it.",
    description: "It sends the key to no host, and is as recent as /api/v1/shards. An unknown `name` gives 404.",
    query: schemas.shardKeyQuerySchema,
    answer: schemas.shardKeySchema,
    run: ({ services, query }) => services.shards.locate(peerOf(services.subject, undefined), query),
  }),
  get("/api/v1/events", {
    kinds: everybody,
    summary: "The event stream, as server-sent events. With Last-Event-ID, it continues an earlier connection.",
    description:
      "Each event is a StreamEvent. A client that reconnects within a minute, as browsers do, receives what it missed, or else `dropped`. Up to 256 clients can connect.",
    query: schemas.eventsQuerySchema,
    answer: "text/event-stream",
  }),
  get("/api/v1/message", {
    kinds: peers,
    summary: "The whole payload of a recent message.",
    description: "While the event stream has clients, 16 MiB of messages are kept. Busy topics lose theirs first.",
    query: schemas.messageQuerySchema,
    answer: schemas.messageSchema,
    run({ services, query }) {
      const message = services.subject.message?.(query.id);
      if (message === undefined)
        throw new RequestFailure(
          404,
          "no-message",
          "the endpoint no longer has this message: it keeps only the latest",
        );
      return { topic: message.topic, bytes: message.payload.length, ...fieldsOf(message.payload) };
    },
  }),
  get("/api/v1/openapi.json", {
    kinds: everybody,
    summary: "This description of the API.",
    answer: "application/json",
  }),
];

const actions: readonly Route[] = [
  post("/api/v1/publish", {
    kinds: peers,
    summary: "Publishes a message to all peers. Answers when peer.publish would resolve.",
    body: schemas.publishRequestSchema,
    answer: schemas.publishedSchema,
    run: ({ services, body }) => services.subject.publish?.(body) ?? unreachableRoute(),
  }),
  post("/api/v1/set", {
    kinds: peers,
    summary: "Sets a key of a latest map, for all peers. Answers when the change is flushed.",
    body: schemas.setRequestSchema,
    answer: schemas.doneSchema,
    run({ services, body: { text, base64, ...place } }) {
      return written(services, { ...place, payload: text ?? Buffer.from(base64 ?? "", "base64") });
    },
  }),
  post("/api/v1/delete", {
    kinds: peers,
    summary: "Deletes a key of a latest map, for all peers. Answers when the change is flushed.",
    body: schemas.deleteRequestSchema,
    answer: schemas.doneSchema,
    run: ({ services, body }) => written(services, { ...body, payload: undefined }),
  }),
  post("/api/v1/ask", {
    kinds: peers,
    summary: "Asks all other peers. Answers when each of them has answered, died or left, or after timeoutMs.",
    body: schemas.askRequestSchema,
    answer: schemas.answersSchema,
    run: ({ services, body }) => services.subject.ask?.(body) ?? unreachableRoute(),
  }),
  post("/api/v1/peers", {
    kinds: network,
    summary: "Starts more peers.",
    body: schemas.addPeersRequestSchema,
    answer: schemas.addedPeersSchema,
    run: async ({ services, body }) => ({ peers: await actionsOf(services).addPeers(body) }),
  }),
  ...(["kill", "freeze", "thaw", "leave"] as const).map((action) =>
    post(`/api/v1/peers/{name}/${action}`, {
      kinds: network,
      summary: actionSummaries[action],
      body: schemas.emptyRequestSchema,
      answer: schemas.doneSchema,
      run: async ({ services, params }) => ({ done: await actionsOf(services)[action](params.name!) }),
    }),
  ),
  post("/api/v1/links/cut", {
    kinds: network,
    summary: "Cuts the path between two peers or seeds. Nothing gets through, and neither side is told.",
    body: schemas.cutRequestSchema,
    answer: schemas.doneSchema,
    run: ({ services, body }) => ({ done: actionsOf(services).cut(body) }),
  }),
  post("/api/v1/partition", {
    kinds: network,
    summary: "Cuts all paths between groups of peers and seeds. Replaces an earlier partition.",
    body: schemas.partitionRequestSchema,
    answer: schemas.doneSchema,
    run: ({ services, body }) => ({ done: actionsOf(services).partition(body) }),
  }),
  post("/api/v1/heal", {
    kinds: network,
    summary: "Repairs all paths.",
    body: schemas.emptyRequestSchema,
    answer: schemas.doneSchema,
    run: ({ services }) => ({ done: actionsOf(services).heal() }),
  }),
];

/** All routes of an endpoint of this kind. */
export function routesFor(kind: Subject["kind"]): Route[] {
  return [...health, ...readings, ...actions, ...queueRoutes, ...storeRoutes].filter(({ kinds }) =>
    kinds.includes(kind),
  );
}

function peerOf(subject: Subject, name: string | undefined): PeerPages {
  return named(subject.peers(), name, "peer");
}

function seedOf(subject: Subject, name: string | undefined): SeedPages {
  return named(subject.seeds(), name, "seed");
}

function classicPeerOf(subject: Subject, name: string | undefined): ClassicPages {
  const found = subject
    .classicPeers?.()
    .find(({ who }) => name === undefined || [who.name, who.address].includes(name));
  if (found !== undefined) return found;
  const which = name === undefined ? "" : ` called ${name}`;
  throw new RequestFailure(404, "nobody", `no classic peer${which} is running here`);
}

function named<Pages extends PeerPages | SeedPages>(all: readonly Pages[], name: string | undefined, what: string) {
  const isCalled = ({ who }: Pages) => name === undefined || [who.name, who.id, who.address].includes(name);
  const found = all.find(isCalled);
  if (found !== undefined) return found;
  if (name !== undefined) throw unknownNameFailure(name);
  throw new RequestFailure(404, "nobody", `no native ${what} is running here`);
}

function hasTag(tags: Readonly<Record<string, string>>, wanted: string): boolean {
  const at = wanted.indexOf("=");
  if (at < 0) return Object.hasOwn(tags, wanted);
  const name = wanted.slice(0, at);
  return Object.hasOwn(tags, name) && tags[name] === wanted.slice(at + 1);
}

function actionsOf({ subject }: RouteServices): NonNullable<Subject["actions"]> {
  return subject.actions ?? unreachableRoute();
}

async function written({ subject }: RouteServices, request: WriteRequest): Promise<schemas.DoneAnswer> {
  return { done: await (subject.write?.(request) ?? unreachableRoute()) };
}

/** Never reached: an endpoint has only the routes of its kind. */
function unreachableRoute(): never {
  throw new RequestFailure(404, "not-here", "there is no such thing here");
}
