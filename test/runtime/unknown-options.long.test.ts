import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Registry } from "prom-client";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { openQueue } from "../../src/durable/queue/index.ts";
import { openShards } from "../../src/durable/shards/index.ts";
import { addMetrics, ClassicPeer, createSeed, createTestNetwork, Seed } from "../../src/index.ts";
import { ProcessPeer } from "../../src/integrations/bullmq/register/process-peer.ts";
import { tracePeer } from "../../src/integrations/otel/index.ts";
import { serveRedis } from "../../src/integrations/redis/index.ts";
import { createAdmin, registerMetrics, serveAdmin } from "../../src/operate/admin/index.ts";
import { Peer } from "../../src/peer/api/peer.ts";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import * as sim from "../../src/sim/index.ts";
import { startTestPeer } from "../support/api/loopback.ts";
import { closedAtEnd } from "../support/cleanup.ts";

const host = "127.0.0.1";
const noop = (): undefined => {};
const typo = (valid: object = {}): never => ({ ...valid, tpyo: noop }) as never;
/** Calls a method as a program without types can. */
const call = (target: object, method: string, ...args: unknown[]): unknown =>
  Reflect.apply(Reflect.get(target, method), target, args);

let peer: Peer;
beforeEach(async () => {
  peer = await startTestPeer({});
});

type Calls = Record<string, () => unknown>;

const tiny = sim.scenario({ peers: 1, seeds: 0, forMs: 0, calmMs: 0 });
const withStep = (fault: sim.Fault): sim.Scenario => sim.scenario({ steps: [sim.at(0, fault)] });
const network = async (options = {}) => closedAtEnd(await createTestNetwork({ peers: 1, ...options }));

const rejecting: Calls = {
  publish: () => peer.publish("a", "", typo()),
  enqueue: () => peer.enqueue("a", "", typo()),
  send: () => peer.send(peer.id, "a", "", typo()),
  request: () => peer.request("a", "", typo()),
  requestStream: () => peer.requestStream("a", "", typo()).next(),
  dispatch: () => peer.dispatch("a", "", typo()),
  work: () => peer.work("a", noop, typo()),
  ask: () => peer.ask("a", "", typo()),
  findPeers: () => peer.findPeers(typo()),
  topics: () => peer.topics(typo()),
  subscribe: () => peer.subscribe("a", typo()),
  listen: () => peer.listen("a", noop, typo()),
  peers: () => peer.peers(typo()),
  owners: () => peer.owners("a", 1, typo()),
  elect: () => peer.elect("a", noop, typo()),
  close: () => peer.close(typo()),
  drain: () => peer.drain(typo()),
  where: () => peer.owner("a", { where: typo() }),
  createPeer: () => startTestPeer(typo()),
  "createPeer: listen": () => startTestPeer({ listen: { tpyo: 1 } as never }),
  "createPeer: tls": () => startTestPeer({ listen: { host }, tls: typo() }),
  "createPeer: config": () => startTestPeer({ config: typo() }),
  "createPeer: config.links": () => startTestPeer({ config: { links: typo() } }),
  createSeed: () => createSeed(typo()),
  createAdmin: () => createAdmin(peer, typo()),
  serveAdmin: () => serveAdmin(peer, typo()),
  tracePeer: () => tracePeer(peer, typo()),
  "processors.costs": () => sim.scenario({ processors: { cores: 1, costs: typo() } }),
  owner: () => peer.owner("a", typo()),
  follow: () => peer.follow("a", noop, typo()),
  answer: () => (call(peer, "answer", "a", noop, typo()) as () => void)(),
  latest: () => peer.latest("a", typo()),
  presence: () => call(peer, "presence", "a", typo()),
  on: () => peer.on("join", noop, typo()),
  once: () => peer.once("join", typo()),
  ready: () => peer.ready(typo({ atLeast: 1 })),
  caughtUp: () => peer.caughtUp(typo()),
  intercept: () => peer.intercept(typo({ calls: 0 })),
  "subscription.ready": () => call(peer.subscribe("a"), "ready", typo()),
  "listener.ready": () => call(peer.listen("a", noop), "ready", typo()),
  "latest.ready": () => peer.latest("a").ready(typo()),
  "presence.flush": () => peer.presence("a").flush(typo()),
  "latest.changes": () => call(peer.latest("a"), "changes", typo()),
  set: () => call(peer.latest("a"), "set", "key", "", typo()),
  setDefault: () => call(peer.latest("a"), "setDefault", "key", "", typo()),
  track: () => call(peer.presence("a"), "track", "key", "", typo()),
  registerMetrics: () => Reflect.apply(registerMetrics, undefined, [peer, new Registry(), typo()]),
  "Seed.start": async () => closedAtEnd(await Seed.start(typo({ host, port: 0 }))),
  "createSeed: config": async () => closedAtEnd(await createSeed({ config: typo() })),
  "ClassicPeer.start": async () => closedAtEnd(await ClassicPeer.start(typo({ host, port: 0, seeds: [] }))),
  "ClassicPeer.start: config": () => ClassicPeer.start({ host, port: 0, seeds: [], config: typo() }),
  serveRedis: () => serveRedis(peer, typo()),
  "serveRedis: tls": () => serveRedis(peer, { tls: typo() }),
  "serveRedis: password": () => serveRedis(peer, { password: typo() }),
  openQueue: () => openQueue(peer, "a", typo()),
  openShards: () => openShards(peer, "a", typo({ count: 1 })),
  configurePeer: () => new ProcessPeer().configure(typo()),
  "createTestNetwork: config": () => network({ config: { links: typo() } }),
  "scenario: config": () => sim.scenario({ config: typo() }),
  "createPeer: secret": () => {
    const folder = mkdtempSync(join(tmpdir(), "hearsay-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const file = join(folder, "secret");
    writeFileSync(file, createSecret(), { mode: 0o600 });
    return startTestPeer({ listen: { host }, secret: typo({ file }) });
  },
  addMetrics: () => addMetrics(peer, [typo({ name: "a", help: "A", type: "gauge", read: () => 1 })])(),
  createTestNetwork: () => network(typo()),
  "createTestNetwork: processors": () => network({ processors: typo({ cores: 1 }) }),
  addPeer: async () => (await network()).addPeer(typo()),
  until: async () => (await network()).until(() => true, typo()),
  "a peer of a test network": async () => (await network()).peers[0]!.owner("a", typo()),
  scenario: () => sim.scenario(typo()),
  "scenario: network": () => sim.scenario({ network: typo() }),
  "scenario: bandwidth": () => sim.scenario({ network: { bandwidth: typo() } }),
  "scenario: workload": () => sim.scenario({ workload: typo() }),
  restart: () => withStep(sim.restart(1, typo())),
  latency: () => withStep(sim.latency(typo({ kind: "constant", ms: 1 }), 1)),
  who: () => withStep(sim.crash(typo({ count: 1 }))),
  runScenario: () => sim.runScenario(tiny, typo()),
  shrinkScenario: () => sim.shrinkScenario(tiny, () => false, typo({ runsMax: 1 })),
  swarmScenario: () => sim.swarmScenario(1, typo()),
};

test.each(Object.entries(rejecting))("%s rejects an unknown option", async (_name, run) => {
  await expect(async () => run()).rejects.toMatchObject({
    code: "bad-option",
    message: expect.stringContaining("tpyo"),
  });
});

test.each([
  [{ datadir: "data" }, "there is no option datadir (did you mean dataDir?); there are "],
  [{ secert: undefined }, "there is no option secert (did you mean secret?); there are "],
  [{ config: { overlay: { activeViewMx: 5 } } }, "config.overlay.activeViewMx (did you mean activeViewMax?)"],
  [{ config: { links: { deafMaxMs: 5 } } }, "there is no option config.links.deafMaxMs; there are "],
])("the error for %j has the nearest known name, if one is near", async (options, message) => {
  await expect(startTestPeer(options as never)).rejects.toThrow(message);
});

test("the methods of a map or a subscription that return a promise reject it", async () => {
  await expect(peer.latest("a").ready(typo())).rejects.toThrow("tpyo");
  await expect(peer.latest("a").flush(typo())).rejects.toThrow("tpyo");
  await expect(call(peer.subscribe("a"), "ready", typo())).rejects.toThrow("tpyo");
});

test("every method of a peer is tested above, or has no options", () => {
  const others = Object.getOwnPropertyNames(Peer.prototype).filter((name) => !(name in rejecting));
  expect(others.sort().join(" ")).toBe(
    "counters electedPeer isAlone isDraining mayAnswer neighbors now off onDrain ownTopics setTags unref",
  );
});

test("valid options, and the arguments that a callback gets, are accepted", () => {
  peer.owner("a", { where: { isSelf: true } });
  expect(["a", "b"].map(peer.presence.bind(peer))).toHaveLength(2);
  for (let randomSeed = 1; randomSeed <= 100; randomSeed++) sim.scenario(sim.swarmScenario(randomSeed));
});
