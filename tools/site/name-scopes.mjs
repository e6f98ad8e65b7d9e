/**
 * The types whose members a page may name. The first is the page's subject. A page without a list gets links only for
 * compound names, and for members with a receiver. `name-links.mjs` says when a name that the API declares more than
 * once gets a link.
 */

const queue = ["queue/Queue", "queue/AddOptions", "queue/QueueOptions", "queue/QueueSettings", "queue/Job"];
const messages = ["PublishOptions", "SubscribeOptions", "MessageListenOptions", "ReceivedMessage"];
const requests = ["RequestOptions", "AnswerOptions", "DispatchOptions", "WorkOptions", "AskOptions", "Question"];
const shards = [
  "shards/ShardsOptions",
  "shards/Shards",
  "shards/Shard",
  "shards/HostOptions",
  "shards/ShardContext",
  "shards/StatefulCall",
];
const keys = ["keys/Keys", "keys/Lock", "keys/SetOptions"];
const testNetwork = ["TestNetwork", "TestNetworkOptions", "TestPeerOptions"];
const start = "PeerOptions";

/** The types of each page in docs/. A type of another entry point than `hearsay` has that as its prefix. */
export const scopes = {
  "start.md": ["Peer", ...queue, start],
  "guarantees.md": ["Peer", "RequestOptions", "PublishOptions", "queue/Queue", "queue/QueueOptions", ...shards, start],
  "api/create-peer.md": [start, "Peer"],
  "api/events.md": ["Logger"],
  "api/keys.md": keys,
  "api/messages.md": ["Peer", ...messages],
  "api/peer.md": ["Peer", start, "AskOptions", "FindOptions"],
  "api/queue.md": queue,
  "api/requests.md": ["Peer"],
  "api/shards.md": [...shards, "shards/ShardQuestion"],
  "api/shared-maps.md": ["Latest", "Presence", "LatestOptions"],
  "api/test-network.md": testNetwork,
  "api/tunables.md": ["PeerConfig", start],
  "guides/development.md": ["Peer", start],
  "guides/keys.md": keys,
  "guides/transactions.md": keys,
  "guides/membership.md": ["Peer", "ElectOptions", "OwnersOptions", "FindOptions", start],
  "guides/migrating.md": ["Peer", ...messages],
  "guides/publish-subscribe.md": ["Peer", ...messages, "HistoryConfig", start],
  "guides/queues.md": [...queue, start],
  "guides/recipes.md": queue,
  "guides/requests.md": ["Peer", ...requests, "SubscribeOptions", start],
  "guides/schedules.md": ["queue/ScheduleOptions", ...queue, start],
  "guides/shards.md": [...shards, "shards/ShardQuestion", "Peer", start],
  "guides/shared-state.md": ["Latest", "Presence", "Peer"],
  "guides/testing.md": testNetwork,
  "guides/typescript.md": ["ReceivedMessage", "Peer", "queue/Queue"],
  "operate/checklist.md": ["MessageListenOptions", "queue/QueueOptions", ...shards, "Peer", start],
  "operate/network.md": [start],
  "operate/security.md": [start, "TlsOptions"],
};

/** The types whose compound names, such as `waitFor`, any page may use. */
export const everywhere = ["Peer", start, "queue/Queue"];

/** The types of the variables that pages use throughout. */
export const receivers = { peer: "Peer", queue: "queue/Queue", network: "TestNetwork" };

/** Further receivers of single pages. */
export const receiversOfPages = {
  "guides/keys.md": { keys: "keys/Keys", lock: "keys/Lock" },
  "guides/queues.md": { job: "queue/Job" },
  "guides/transactions.md": { keys: "keys/Keys" },
  "guides/recipes.md": { job: "queue/Job" },
  "guides/requests.md": { question: "Question" },
  "guides/shards.md": { rooms: "shards/Shards", call: "shards/StatefulCall" },
  "operate/queues.md": { BackendOptions: "bullmq/BackendOptions" },
  "guides/shared-state.md": { settings: "Latest", room: "Presence" },
};

/** Words that are also members of a page's types, but mean something else there, such as an event or an error code. */
export const otherMeanings = {
  "api/bullmq.md": ["Worker"],
  "api/create-peer.md": ["neighbors"],
  "api/events.md": ["error"],
  "api/tunables.md": ["classic"],
  "guides/migrating.md": ["publish(channel, message)", "subscribe(channel, listener)", "headers()", "peers", "ready()"],
  "guides/publish-subscribe.md": ["history"],
  "guides/queues.md": ["concurrency"],
  "guides/schedules.md": ["data"],
  "guides/testing.md": ["Queue"],
  "guides/typescript.md": ["Job"],
  "operate/security.md": ["classic", "secret"],
};

/** These pages only say which call does what, so each name in their first table must lead somewhere: to the first type that has it. */
export const maps = "README bullmq keys messages peer queue requests shards shared-maps test-network tunables"
  .split(" ")
  .map((name) => `api/${name}.md`);
