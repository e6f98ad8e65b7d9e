import { afterEach, beforeAll, expect, test, vi } from "vitest";
import { hearsayBusDriver } from "../../src/adapters/bentocache.js";
import { hearsay } from "../../src/adapters/crossws.js";
import { HearsayPubSub } from "../../src/adapters/graphql.js";
import { HearsayDiscoverer } from "../../src/adapters/moleculer.js";
import { mqemitter } from "../../src/adapters/mqemitter.js";
import { ClientHearsay, ServerHearsay } from "../../src/adapters/nestjs.js";
import { HearsayMessageProvider } from "../../src/adapters/qified.js";
import { createAdapter, Emitter } from "../../src/adapters/socket.io.js";
import { createTestNetwork, type Peer } from "../../src/index.js";
import { serveRedis } from "../../src/redis/index.js";
import { closedAtEnd } from "../support/cleanup.js";

let peer: Peer;
beforeAll(async () => {
  peer = closedAtEnd(await createTestNetwork({ peers: 1 })).peers[0]!;
});
afterEach(() => void vi.restoreAllMocks());

const spyOnWarnings = () => vi.spyOn(process, "emitWarning").mockImplementation(() => {});

/** Each call has valid options, including those that are passed through to the library. */
const calls: Record<string, (more: object) => unknown> = {
  hearsayBusDriver: (more) => hearsayBusDriver({ peer, retryQueue: { enabled: true }, ...more }),
  retryQueue: (more) => hearsayBusDriver({ peer, retryQueue: { maxSize: 1, retryInterval: false, ...more } }),
  crossws: (more) => hearsay({ peer, channel: "a", ...more }),
  HearsayPubSub: (more) => new HearsayPubSub(peer, { prefix: "a", history: "none", ...more }),
  subscribe: (more) => new HearsayPubSub(peer).subscribe("a", () => {}, { pattern: true, ...more }),
  HearsayDiscoverer: (more) => new HearsayDiscoverer(peer, { heartbeatInterval: 1, ...more }),
  mqemitter: (more) => mqemitter({ peer, topic: "a", concurrency: 1, wildcardOne: "*", ...more }),
  ServerHearsay: (more) => new ServerHearsay({ peer, gracefulShutdown: true, gracePeriod: 1, ...more }),
  ClientHearsay: (more) => new ClientHearsay({ peer, ...more }),
  HearsayMessageProvider: (more) => new HearsayMessageProvider(peer, { id: "a", prefix: "a", ...more }),
  createAdapter: (more) => createAdapter(peer, { key: "a", requestsTimeout: 1, retain: false, ...more }),
  Emitter: (more) => new Emitter(peer, { key: "a", ...more }),
};

test.each(Object.entries(calls))("%s warns once of an unknown option, without its value", (name, call) => {
  const warn = spyOnWarnings();
  for (const more of [{}, { password: "hunter2" }, { password: "hunter2" }]) call(more);
  expect(warn.mock.calls.map(([message]) => message)).toEqual([expect.stringMatching(`${name}.*"password"`)]);
  expect(warn.mock.calls[0]![0]).not.toContain("hunter2");
});

test("a subscription may have any option for triggerTransform", async () => {
  const warn = spyOnWarnings();
  await new HearsayPubSub(peer, { triggerTransform: (name) => name }).subscribe("a", () => {}, { path: [1] });
  expect(warn).not.toHaveBeenCalled();
});

test("serveRedis warns of unknown fields of tls and password", async () => {
  const onWarning = vi.fn();
  const options = { tls: { cert: "", key: "", requestCert: true }, password: { file: "", user: "a" } };
  await expect(serveRedis(peer, { port: 0, onWarning, ...options })).rejects.toThrow("cannot read the file");
  expect(onWarning.mock.calls.join()).toMatch(/tls.*"requestCert".*password.*"user"/);
});
