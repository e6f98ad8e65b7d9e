/** A peer that takes on jobs or clients declares a pause by itself. */
import { Server } from "socket.io";
import { describe, expect, test } from "vitest";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { createTestNetwork, type Peer, type TestNetwork, type TestPeerOptions } from "../../../../src/index.ts";
import { createAdapter } from "../../../../src/integrations/adapters/socket.io.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";
import { peerWithWarnings } from "../membership/warnings.ts";

type Role = (peer: Peer, network: TestNetwork) => unknown;

const start = async (options = {}) => closedAtEnd(await createTestNetwork({ peers: 3, latencyMs: [1, 3], ...options }));
const work = (peer: Peer) => peer.work("render", () => {});
const store = (peer: Peer, network: TestNetwork) => network.until(openQueue(peer, "mail", { store: true, copies: 1 }));
const tagsOf = (count: number) => Object.fromEntries(Array.from({ length: count }, (_, i) => [`t${i}`, ""]));
/** Four tags of 256 bytes each. */
const allBytes = Object.fromEntries([..."abcd"].map((name) => [name, "x".repeat(255)]));

/** Gives a new peer its role, and ends it. @returns the whole seconds until it is dead, and its warnings */
async function detect(role: Role, options?: TestPeerOptions, end: "freeze" | "crash" | "partition" = "freeze") {
  const network = await start();
  const [peer, warnings] = peerWithWarnings(network, options);
  await network.advance(10_000);
  await role(peer, network);
  await network.advance(20_000);
  const endedAt = network.now;
  if (end === "partition") network.partition([peer]);
  else network[end](peer);
  await network.until(network.peers[0].once("dead"), { limitMs: 120_000 });
  return { seconds: Math.floor((network.now - endedAt) / 1_000), warnings };
}

const isSoon = (seconds: number) => seconds <= 4;
const isAfter = (pauseSeconds: number) => (seconds: number) => seconds >= pauseSeconds && seconds <= pauseSeconds + 4;

describe("a frozen peer", () => {
  test.each<[string, Role]>([
    ["works on dispatched jobs", work],
    ["works on a queue", async (peer, network) => (await store(peer, network)).work(() => {})],
    ["serves Socket.IO", (peer) => new Server({ adapter: createAdapter(peer) })],
    ["has removed its worker, whose jobs may still run", (peer) => work(peer)()],
    ["has set its tags since it began to work", (peer) => [work(peer), peer.setTags({ role: "render" })]],
  ])("is given 30 s if it %s", async (_, role) => {
    const { seconds, warnings } = await detect(role);
    expect(seconds).toSatisfy(isAfter(30));
    expect(warnings).toEqual([]);
  });

  test.each<[string, Role]>([
    ["is only a member", () => {}],
    ["answers requests", (peer) => peer.answer("price", () => "3")],
    ["runs an elected task", (peer) => peer.elect("cleanup", () => {}, { atLeast: 1 })],
    ["only stores a queue", store],
  ])("is dead within seconds if it %s", async (_, role) => {
    expect((await detect(role)).seconds).toSatisfy(isSoon);
  });

  test.each([0, 10, 60])("is given its maxPauseMs of %i s, although it works", async (pauseSeconds) => {
    const { seconds, warnings } = await detect(work, { maxPauseMs: 1_000 * pauseSeconds });
    expect(seconds).toSatisfy(isAfter(pauseSeconds));
    expect(warnings).toEqual([]);
  });
});

test.each(["crash", "partition"] as const)("a worker is dead within seconds after a %s", async (end) => {
  expect((await detect(work, {}, end)).seconds).toSatisfy(isSoon);
});

test("a declaration shows neither in the tags nor as an update", async () => {
  const network = await start();
  const [watcher, worker] = network.peers;
  const updates = [];
  watcher.on("update", (event) => void updates.push(event));
  work(worker);
  await network.advance(5_000);
  expect([updates, watcher.peers().map(({ tags }) => tags)]).toEqual([[], [{}, {}, {}]]);
});

describe.each([
  ["64 tags", tagsOf(64)],
  ["1,024 bytes of tags", allBytes],
])("a worker with %s", (_, tags) => {
  test.each<[string, Role]>([
    ["before", (peer) => [peer.setTags(tags), work(peer)]],
    ["after", (peer) => [work(peer), peer.setTags(tags), peer.setTags(tags)]],
  ])("keeps those that it sets %s it works, and warns once that its pause has no room", async (_, role) => {
    const { warnings } = await detect(async (peer, network) => {
      role(peer, network);
      await network.advance(1_000);
      expect(network.peers[0].peers().find(({ id }) => id === peer.id).tags).toEqual(tags);
    });
    expect(warnings).toEqual([expect.stringContaining("no room to declare a pause")]);
  });

  test("declares its pause once there is room", async () => {
    const { seconds } = await detect((peer) => [work(peer), peer.setTags({})], { tags });
    expect(seconds).toSatisfy(isAfter(30));
  });
});

test("a worker behind NAT keeps its relays if the tags have room for only them or the pause", async () => {
  const network = await start();
  const worker = network.addPeer({ dialable: false, tags: tagsOf(63) });
  work(worker);
  await network.advance(20_000);
  expect(network.peers[0].peers().find(({ id }) => id === worker.id).isDialable).toBe(false);
});

test.each([
  ["queue.work", 3],
  ["peer.work", 3],
  ["peer.work", 40],
])("the first job of %s among %i peers runs once, although it blocks for 14 s at once", async (call, peers) => {
  const network = await start({ peers, ...(call === "queue.work" && { dataDir: ["a", "b", "c"] }) });
  const workers = [network.addPeer(), network.addPeer()];
  await network.advance(20_000);
  const runs: Peer[] = [];
  const handlerOf = (peer: Peer) => () => new Promise<void>(() => runs.push(peer));
  let begin = (peer: Peer): unknown => peer.work("render", handlerOf(peer));
  if (call === "peer.work") network.peers[0].dispatch("render").catch(() => {});
  else {
    const queues = await network.until(Promise.all(workers.map((peer) => openQueue(peer, "mail"))));
    await network.until((await network.until(openQueue(network.peers[0], "mail"))).add("ann"));
    begin = (peer) => queues[workers.indexOf(peer)].work(handlerOf(peer));
  }
  begin(workers[0]);
  await network.until(() => runs.length > 0);
  network.freeze(workers[0]);
  begin(workers[1]);
  await network.advance(14_000);
  expect(runs).toHaveLength(1);
  for (const worker of workers) network.crash(worker);
});

test.each([0, 1, 2])("three replicas continue without number %i, which stalls in a job of another kind", async (i) => {
  const network = await start();
  const queues = await network.until(Promise.all(network.peers.map((peer) => openQueue(peer, "q", { store: true }))));
  await network.advance(5_000);
  for (const peer of network.peers) work(peer);
  await network.advance(20_000);
  network.freeze(network.peers[i]);
  const frozenAt = network.now;
  await network.until(queues[(i + 1) % 3].add("job"));
  expect(network.now - frozenAt).toBeLessThan(5_000);
});
