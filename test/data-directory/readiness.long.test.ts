/** How long a process that has just started waits for its directory's vote before it is ready. */
import { expect, test, vi } from "vitest";
import { Directory } from "../../src/durable/engine/directory.ts";
import { openQueue } from "../../src/durable/queue/index.ts";
import { registryOf } from "../../src/durable/queue/internal.ts";
import { createTestNetwork, type Peer, type TestPeerOptions } from "../../src/index.ts";
import { VoteReadiness } from "../../src/operate/http/vote-readiness.ts";
import { extensionKey } from "../../src/peer/api/extension.ts";
import { diskOf } from "../../src/sim/data-directory/virtual-disk.ts";

/** Three machines with a backlog that takes many round trips to copy. */
async function fleet() {
  const network = await createTestNetwork({ dataDir: ["a", "b", "c"], service: "shop", latencyMs: [20, 30] });
  const [a, b, c] = network.peers as [Peer, Peer, Peer];
  const [mail] = await network.until(Promise.all([a, b, c].map((peer) => openQueue(peer, "mail"))));
  await network.until(Promise.all(Array.from({ length: 400 }, () => mail!.add("x".repeat(10_000)))));
  await network.advance(2_000);
  const isReady = (peer: Peer) => VoteReadiness.of(peer).notReady().length === 0;
  /** @returns how long the peer has been unready since it joined */
  async function readyAfterMs(peer: Peer): Promise<number> {
    await network.until(peer.ready());
    const joinedAt = network.now;
    await network.until(() => isReady(peer), { limitMs: 400_000 });
    return network.now - joinedAt;
  }
  const start = (dataDir: string, options?: TestPeerOptions) => network.addPeer({ dataDir, ...options });
  return { network, a, b, c, isReady, readyAfterMs, start, status: () => network.until(mail!.status()) };
}

test.each(["drains", "crashes"])("the replacement of a voter that %s is ready once it adds a failure", async (how) => {
  const { network, c, readyAfterMs, start, status } = await fleet();
  if (how === "drains") await network.until(c.drain());
  else network.crash(c);
  await network.advance(40_000);
  // The application has opened no queue yet, and its directory stores them all the same.
  await readyAfterMs(start("d"));
  const { voting, replicas } = await status();
  expect([voting!.failuresTolerated, voting!.voters.length]).toEqual([1, 3]);
  expect(replicas.filter(({ awaitsSeat }) => awaitsSeat)).toEqual([]);
});

test("a replacement that finds its network late waits for its vote too", async () => {
  const { network, a, b, c, isReady, start, status } = await fleet();
  await network.until(c.drain());
  const d = start("d");
  network.partition([a, b], [d]);
  await network.advance(20_000);
  network.heal();
  await network.until(() => !d.isAlone, { limitMs: 120_000 });
  await network.until(() => isReady(d));
  expect((await status()).voting!.failuresTolerated).toBe(1);
});

test("a voter that restarts is ready once it has caught up, and so is a second process on its directory", async () => {
  const { network, c, isReady, readyAfterMs, start, status } = await fleet();
  await network.until(c.drain());
  const [first, second] = [start("c"), start("c")];
  await readyAfterMs(second);
  expect((await status()).voting!.failuresTolerated).toBe(1);
  expect(await readyAfterMs(first)).toBeLessThan(1_000);
  expect(isReady(second)).toBe(true);
});

test.each([{}, { service: "billing" }])("a directory that gets no vote is ready at once: %j", async (options) => {
  const { readyAfterMs, start, status } = await fleet();
  const standby = start("d", options);
  expect(await readyAfterMs(standby)).toBeLessThan(2_000);
  expect((await status()).voting!.voters.map(({ address }) => address)).not.toContain(standby.address);
});

test("no process waits for a majority", async () => {
  const { network, b, c, readyAfterMs, start } = await fleet();
  for (const peer of [b, c]) network.crash(peer);
  await network.advance(40_000);
  expect(await readyAfterMs(start("d"))).toBeLessThan(2_000);
});

test("the first machine of a cold start is ready without the others", async () => {
  const { network, a, b, c, readyAfterMs, start } = await fleet();
  start("tool", { observer: true });
  await network.advance(2_000);
  for (const peer of [a, b, c]) network.crash(peer);
  await network.advance(40_000);
  expect(await readyAfterMs(start("b"))).toBeLessThan(2_000);
});

test("the first machine is ready as soon as the second has joined it, if there is no queue", async () => {
  await using network = await createTestNetwork({ dataDir: ["a", "b"], peers: 1 });
  const [first] = network.peers as [Peer];
  await network.advance(20_000);
  network.addPeer({ dataDir: "b" });
  await network.until(first.ready());
  VoteReadiness.of(first).notReady();
  await network.advance(1);
  expect(VoteReadiness.of(first).notReady()).toEqual([]);
});

test.each([2, 3])("%d machines start again in order, each once the last is ready, beside a client", async (size) => {
  const names = ["a", "b", "c"].slice(0, size);
  await using network = await createTestNetwork({ dataDir: names });
  const machines = [...network.peers];
  const peers = [...machines, network.addPeer()];
  for (const peer of peers) peer.on("queue-trouble", () => {});
  const queues = await network.until(Promise.all(peers.map((peer) => openQueue(peer, "mail"))));
  await network.until(queues.at(-1)!.add("ann"));
  for (const peer of machines) network.crash(peer);
  await network.advance(40_000);
  for (const dataDir of names) {
    const peer = network.addPeer({ dataDir });
    await network.until(peer.ready());
    await network.until(() => VoteReadiness.of(peer).notReady().length === 0, { limitMs: 2_000 });
  }
  expect(await network.until(queues.at(-1)!.counts())).toMatchObject({ waiting: 1 });
});

test("a queue that gets stuck while it fills the directory is not awaited", async () => {
  const { network, a, b, c, isReady, readyAfterMs, start } = await fleet();
  await network.until(c.drain());
  const d = start("d");
  await network.until(d.ready());
  expect(isReady(d)).toBe(false);
  await network.advance(300);
  for (const peer of [a, b]) network.freeze(peer);
  expect(isReady(d)).toBe(false);
  expect(await readyAfterMs(d)).toBeLessThan(25_000);
});

test("a directory that can't finish joining a working queue is ready after five minutes, with a warning", async () => {
  const { network, c, readyAfterMs, start, status } = await fleet();
  await network.until(c.drain());
  const d = start("d");
  const warn = vi.spyOn(d[extensionKey], "warn").mockImplementation(() => {});
  const stall = Promise.withResolvers<void>();
  diskOf(network, "d").volume.beforeCall = (call) =>
    call === "sync" && Directory.of(d)!.replica?.history ? stall.promise : undefined;
  expect(Math.round((await readyAfterMs(d)) / 10_000)).toBe(30);
  expect((await status()).voting!.failuresTolerated).toBe(0);
  expect(warn.mock.calls).toEqual([[expect.stringContaining("not yet a voter after 5 minutes")]]);
  stall.resolve();
});

test("a standby that is ready stays so while it is filled for a vote", async () => {
  const { network, c, isReady, readyAfterMs, start, status } = await fleet();
  const d = start("d");
  await readyAfterMs(d);
  await network.advance(700_000);
  let wasUnready = false;
  network.crash(c);
  for (let step = 0; step < 400; step++) {
    await network.advance(100);
    wasUnready ||= !isReady(d);
  }
  expect((await status()).voting!.voters.map(({ address }) => address)).toContain(d.address);
  expect(wasUnready).toBe(false);
});

test("the status names the services of the replicas, and of the voters that are present", async () => {
  const { network, c, status } = await fleet();
  network.crash(c);
  await network.advance(40_000);
  const { replicas, voting } = await status();
  expect(replicas.map(({ services }) => services)).toEqual([["shop"], ["shop"]]);
  for (const { isPresent, services } of voting!.voters) expect(services).toEqual(isPresent ? ["shop"] : undefined);
});

test("replicas in memory can drain without a loss once the network's first directory is ready", async () => {
  await using network = await createTestNetwork({ peers: 3, latencyMs: [20, 30] });
  const replicas = network.peers.slice(1);
  const opened = replicas.map((peer) => openQueue(peer, "mail", { store: true }));
  const [mail] = await network.until(Promise.all(opened));
  await network.until(Promise.all(Array.from({ length: 400 }, () => mail!.add("x".repeat(10_000)))));
  const first = network.addPeer({ dataDir: "a" });
  await network.until(() => first.peers().length > 1);
  for (const peer of replicas) network.freeze(peer);
  await network.until(first.ready());
  const isReady = () => VoteReadiness.of(first).notReady().length === 0;
  isReady();
  await network.advance(500);
  for (const peer of replicas) network.thaw(peer);
  await network.until(isReady);
  await network.until(Promise.all(replicas.map((peer) => peer.drain())));
  const stored = await network.until(openQueue(first, "mail", { copies: 1 }));
  expect(await network.until(stored.count("waiting"))).toBe(400);
});

test.each(["close", "drain", "crash"])("a %s ends the wait without an error", async (how) => {
  const { network, a, b, c, start } = await fleet();
  const d = start("d");
  network.partition([a, b, c], [d]);
  await network.advance(1);
  const waiting = registryOf(d).awaitVote!();
  if (how === "crash") network.crash(d);
  else await network.until(d[how]());
  await expect(network.until(waiting!)).resolves.toBeUndefined();
});
