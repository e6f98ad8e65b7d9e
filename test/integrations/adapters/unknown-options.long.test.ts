import { beforeAll, expect, test } from "vitest";
import { createTestNetwork, type Peer } from "../../../src/index.ts";
import { hearsayBusDriver } from "../../../src/integrations/adapters/bentocache.ts";
import { hearsay } from "../../../src/integrations/adapters/crossws.ts";
import { HearsayPubSub } from "../../../src/integrations/adapters/graphql.ts";
import { HearsayDiscoverer } from "../../../src/integrations/adapters/moleculer.ts";
import { mqemitter } from "../../../src/integrations/adapters/mqemitter.ts";
import { ClientHearsay, ServerHearsay } from "../../../src/integrations/adapters/nestjs.ts";
import { HearsayMessageProvider } from "../../../src/integrations/adapters/qified.ts";
import { createAdapter, Emitter } from "../../../src/integrations/adapters/socket.io.ts";
import { closedAtEnd } from "../../support/cleanup.ts";

let peer: Peer;
beforeAll(async () => {
  peer = closedAtEnd(await createTestNetwork({ peers: 1 })).peers[0]!;
});

/** Each call has valid options. */
const calls: Record<string, (more: object) => unknown> = {
  crossws: (more) => hearsay({ peer, channel: "a", ...more }),
  HearsayPubSub: (more) => new HearsayPubSub(peer, { prefix: "a", history: "none", ...more }),
  subscribe: (more) => new HearsayPubSub(peer).subscribe("a", () => {}, { pattern: true, ...more }),
  ServerHearsay: (more) => new ServerHearsay({ peer, gracefulShutdown: true, gracePeriod: 1, ...more }),
  ClientHearsay: (more) => new ClientHearsay({ peer, ...more }),
  HearsayMessageProvider: (more) => new HearsayMessageProvider(peer, { id: "a", prefix: "a", ...more }),
  createAdapter: (more) => createAdapter(peer, { key: "a", requestsTimeout: 1, retain: false, ...more }),
  Emitter: (more) => new Emitter(peer, { key: "a", ...more }),
};

test.each(Object.entries(calls))("%s refuses an unknown option, and does not show its value", async (_name, call) => {
  await call({});
  const error = await (async () => call({ password: "hunter2" }))().catch((thrown) => thrown);
  expect(error).toMatchObject({ code: "bad-option", message: expect.stringContaining("there is no option password") });
  expect(error.message).not.toContain("hunter2");
});

test("a subscription may have any option for triggerTransform", async () => {
  const pubSub = new HearsayPubSub(peer, { triggerTransform: (name) => name });
  expect(await pubSub.subscribe("a", () => {}, { path: [1] })).toBeTypeOf("number");
});

test("the options of another library are passed on, also those of a later version", () => {
  const later = { addedLater: 1 };
  expect(hearsayBusDriver({ peer, ...later }).options).toEqual(later);
  expect(new HearsayDiscoverer(peer, { heartbeatInterval: 1, ...later })).toMatchObject({ opts: later });
  expect(mqemitter({ peer, concurrency: 3, ...later }).concurrency).toBe(3);
});

test("mqemitter refuses a name that resembles one of ours", () => {
  expect(() => mqemitter({ peer, topics: "a" } as never)).toThrow("there is no option topics (did you mean topic?)");
});
