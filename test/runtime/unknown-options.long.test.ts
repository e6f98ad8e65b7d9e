import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Registry } from "prom-client";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { createAdmin, registerMetrics, serveAdmin } from "../../src/admin/index.js";
import { Peer } from "../../src/api/peer.js";
import { addMetrics, ClassicPeer, createSeed, createTestNetwork, Seed } from "../../src/index.js";
import { createSecret } from "../../src/net/security/secret.js";
import { tracePeer } from "../../src/otel/index.js";
import * as sim from "../../src/sim/index.js";
import { startTestPeer } from "../support/api/loopback.js";
import { closedAtEnd } from "../support/cleanup.js";

const host = "127.0.0.1";
const noop = (): undefined => {};
const typo = (valid: object = {}): never => ({ ...valid, tpyo: noop }) as never;
/** Calls a method as a program without types can. */
const call = (target: object, method: string, ...args: unknown[]): unknown =>
  Reflect.apply(Reflect.get(target, method), target, args);

let warnings: string[];
let logged: string[];
let peer: Peer;
beforeEach(async () => {
  [warnings, logged] = [[], []];
  const spy = vi.spyOn(process, "emitWarning").mockImplementation((text) => void warnings.push(String(text)));
  peer = await startTestPeer({ logger: { debug: noop, info: noop, error: noop, warn: (line) => logged.push(line) } });
  return () => spy.mockRestore();
});

type Calls = Record<string, () => unknown>;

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
};

const logging: Calls = {
  owner: () => peer.owner("a", typo()),
  follow: () => peer.follow("a", noop, typo()),
  answer: () => (call(peer, "answer", "a", noop, typo()) as () => void)(),
  latest: () => peer.latest("a", typo()),
  presence: () => call(peer, "presence", "a", typo()),
  on: () => peer.on("join", noop, typo()),
  once: () => void peer.once("join", typo()).catch(noop),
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
};

const tiny = sim.scenario({ peers: 1, seeds: 0, forMs: 0, calmMs: 0 });
const withStep = (fault: sim.Fault): sim.Scenario => sim.scenario({ steps: [sim.at(0, fault)] });
const network = async (options = {}) => closedAtEnd(await createTestNetwork({ peers: 1, ...options }));
const warning: Calls = {
  "Seed.start": async () => closedAtEnd(await Seed.start(typo({ host, port: 0 }))),
  "createSeed: config": async () => closedAtEnd(await createSeed({ config: typo() })),
  "ClassicPeer.start": async () => closedAtEnd(await ClassicPeer.start(typo({ host, port: 0, seeds: [] }))),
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
  await expect(async () => run()).rejects.toThrow("tpyo");
});

test.each(Object.entries(logging))("%s logs an unknown option once", async (name, run) => {
  await run();
  await run();
  expect(logged).toEqual([expect.stringContaining(`${name} ignores the unknown option "tpyo"`)]);
  expect(warnings).toEqual([]);
});

test.each(Object.entries(warning))("%s warns once of an unknown option", async (_name, run) => {
  await run();
  await run();
  expect(warnings).toEqual([expect.stringContaining("tpyo")]);
});

test("every method of a peer is tested above, or has no options", () => {
  const others = Object.getOwnPropertyNames(Peer.prototype).filter((name) => !(name in rejecting || name in logging));
  expect(others.sort().join(" ")).toBe(
    "counters electedPeer isAlone isDraining mayAnswer neighbors now off onDrain ownTopics setTags unref",
  );
});

test("valid options, and the arguments that a callback gets, cause no warning", () => {
  peer.owner("a", { where: { isSelf: true } });
  expect(["a", "b"].map(peer.presence.bind(peer))).toHaveLength(2);
  for (let randomSeed = 1; randomSeed <= 100; randomSeed++) sim.scenario(sim.swarmScenario(randomSeed));
  expect([...logged, ...warnings]).toEqual([]);
});
