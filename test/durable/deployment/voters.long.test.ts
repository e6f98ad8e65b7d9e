import { expect, test, vi } from "vitest";
import { Resources } from "../../../src/durable/deployment/resources.ts";
import { localQueues, openQueue, recoverQueue } from "../../../src/durable/queue/index.ts";
import { extensionKey } from "../../../src/peer/api/extension.ts";
import { DirectoryWorld } from "../queue/support/directory-world.ts";
import { machines } from "../queue/support/machines.ts";
import { deployment } from "./support.ts";

test("only the partition with a majority of voters continues, even if the other has more machines", async () => {
  const { network, start, peersOf, voters, add, count } = await machines("abc");
  await start("de");
  expect(await voters("a")).toBe("abc");
  network.partition(peersOf("bc"));
  await network.advance(60_000);
  await add("b");
  await expect(add("d")).rejects.toThrow(/majority of its 3 voters.*2 are missing \(last seen at .*queue recover mail/);
  await expect(count("a")).rejects.toMatchObject({ code: "timeout" });
  network.heal();
  await network.advance(60_000);
  expect(await count("e")).toBe(1);
});

test("a spare machine replaces a lost voter, which stays a voter if there is no spare", async () => {
  const { start, crash, voters, status, add, count, warnings } = await machines("abc");
  await start("d");
  await add("a");
  await crash("a");
  expect([await voters("b"), (await status("b")).voting!.failuresTolerated]).toEqual(["bcd", 1]);
  await crash("b");
  expect([await voters("c"), (await status("c")).voting!.failuresTolerated]).toEqual(["Bcd", 0]);
  expect([await count("d"), warnings]).toEqual([1, []]);
});

test("a drained voter keeps its jobs, so it forms a majority with any other voter", async () => {
  const { start, drain, add, count, warnings } = await machines("abc");
  await add("a");
  for (const name of "abc") await drain(name);
  await start("ab");
  expect([await count("a"), warnings]).toMatchObject([1, [{ code: "majority-lost", path: "b" }]]);
});

test.each([
  ["all at once", ["+def", "-abc"]],
  ["by starting first", ["+d", "-a", "+e", "-b", "+f", "-c"]],
  ["by stopping first", ["-a", "+d", "-b", "+e", "-c", "+f"]],
])("three machines are replaced by empty ones %s without a command or a warning", async (_how, steps) => {
  const { start, drain, voters, add, count, warnings } = await machines("abc");
  await add("a");
  for (const step of steps) await (step[0] === "+" ? start : drain)(step.slice(1));
  expect([await voters("d"), await count("d"), warnings]).toEqual(["def", 1, []]);
});

test("old machines hand over their votes even if all their processes are signalled at once", async () => {
  const { network, start, peersOf, voters } = await machines("abc");
  const siblings = [..."abc"].map((dataDir) => network.addPeer({ dataDir }));
  await start("def");
  await network.until(Promise.all([...peersOf("abc"), ...siblings].map((peer) => peer.drain())));
  expect(await voters("d")).toBe("def");
});

test("scripts with own directories replace no healthy voter, and their copies: 3 ends when they exit", async () => {
  const { network, peersOf } = await machines("abc");
  const open = (peer, options = {}) => network.until(openQueue(peer, "billing", options));
  const billing = await open(peersOf("a")[0]);
  await network.advance(2_000);
  const before = (await network.until(billing.status())).voting;
  const scripts = [..."xyc"].map((dataDir) => network.addPeer({ dataDir }));
  for (const script of scripts) await open(script, script === scripts[2] ? { copies: 3 } : {});
  await network.advance(2_000);
  for (const script of scripts) network.crash(script);
  await network.advance(15_000);
  expect(await network.until(billing.status())).toMatchObject({ copies: 2, voting: before });
});

test("the directories of another service don't raise a chosen copies: 1 while its application restarts", async () => {
  const { network, start, drain, peersOf } = await machines("abcd");
  const open = () => network.until(openQueue(peersOf("d")[0], "billing", { copies: 1 }));
  await network.until((await open()).add("job"));
  await network.advance(2_000);
  await drain("d");
  await network.advance(5_000);
  await start("d");
  const billing = await open();
  await network.advance(2_000);
  for (const name of "abc") await drain(name);
  expect(await network.until(billing.status())).toMatchObject({ copies: 1, missingCopies: 0, counts: { waiting: 1 } });
});

test("a replaced voter can't form a majority with a voter that has missed its replacement", async () => {
  const { start, drain, crash, add, count } = await machines("abc");
  await add("a");
  await crash("c");
  await start("def");
  await drain("ab");
  await crash("def");
  await start("cab");
  await expect(count("c")).rejects.toMatchObject({ code: "timeout" });
});

test.each(["cde", "dec"])(
  "after the loss of two voters, empty machines need a recovery (boot order %s)",
  async (order) => {
    const { network, start, crash, voters, add, count, at } = await machines("abc");
    await add("a");
    await expect(network.until(recoverQueue(at("c")))).rejects.toThrow("a majority of its voters is in reach");
    await network.advance(1_000);
    await crash("abc");
    for (const name of order) await start(name);
    await expect(count("d")).rejects.toMatchObject({ code: "timeout" });
    expect((await network.until(recoverQueue(at("d")))).missing).toHaveLength(2);
    await network.advance(1_000);
    expect([await voters("d"), await count("d")]).toEqual(["cde", 1]);
    await start("a");
    expect(await count("a")).toBe(1);
  },
);

test("a recovery to one copy lasts through a restart, covers new queues, and ends when machines join", async () => {
  const { network, start, drain, status, add, count, at, peersOf } = await machines("abc");
  await add("a");
  await drain("ab");
  expect(await network.until(recoverQueue(at("c")))).toMatchObject({ copies: 2, missingReplicas: 1 });
  expect(await network.until(recoverQueue(at("c"), { copies: 1 }))).toMatchObject({ copies: 1, missingReplicas: 0 });
  await drain("c");
  await start("c");
  await add("c");
  await network.until(openQueue(peersOf("c")[0], "other").then((queue) => queue.add("job")));
  await start("de");
  expect([await count("d"), await status("d")]).toMatchObject([2, { copies: 2, voting: { needsMajority: true } }]);
});

test.each([
  [{}, false],
  [{ copies: 1 }, true],
])("a voter without peers disagrees about copies only if it sets that option (%j)", async (options, isReported) => {
  const { network, status, warnings } = await machines("ab", { copies: options.copies && 2 });
  const peer = network.addPeer({ dataDir: "c" });
  // The test network gives contacts to all of its peers or to none.
  Object.assign(Reflect.get(peer, extensionKey), { hasContacts: false });
  await network.until(openQueue(peer, "mail", options));
  await network.advance(15_000);
  expect(await status("a")).toMatchObject({ copies: 2, voting: { needsMajority: true } });
  expect(warnings.some(({ message }) => message.includes("disagree about copies"))).toBe(isReported);
});

test("the copies setting is lowered only when the holders of all voting directories request it", async () => {
  const { network, start, drain, status } = await machines("abc");
  for (const dataDir of "abc") await network.until(openQueue(network.addPeer({ dataDir }), "mail", { copies: 1 }));
  const scripts = network.peers.slice(3);
  await network.advance(2_000);
  const seen = [(await status("a")).copies];
  for (const script of scripts) await network.until(script.drain());
  for (const name of "abc") {
    await drain(name);
    await start(name, { copies: 1 });
    seen.push((await status(name)).copies);
  }
  expect(seen).toEqual([2, 2, 2, 1]);
});

test("with copies: 3, five machines vote and two may fail", async () => {
  const { crash, voters, add, count } = await machines("abcde", { copies: 3 });
  expect(await voters("a")).toBe("abcde");
  await crash("ab");
  await add("c");
  await crash("c");
  await expect(count("d")).rejects.toMatchObject({ code: "timeout" });
});

test("with copies: 3, three machines tolerate no failure, although two are a majority", async () => {
  const { crash, status, add } = await machines("abc", { copies: 3 });
  expect((await status("a")).voting).toMatchObject({ hasMajority: true, failuresTolerated: 0 });
  await crash("c");
  await expect(add("a")).rejects.toMatchObject({ code: "timeout" });
});

test("an in-memory replica does not replace a directory as a voter", async () => {
  const { network, crash, voters, count } = await machines("abc");
  await network.until(openQueue(network.addPeer(), "mail", { store: true }));
  await crash("a");
  expect(await voters("b")).toBe("Abc");
  await crash("b");
  await expect(count("c")).rejects.toMatchObject({ code: "timeout" });
});

test("directories that switch to store: false leave the queue to dedicated replicas without a command", async () => {
  const { network, start, startDedicated, drain, add, count, peersOf } = await machines("abc");
  await add("a");
  await startDedicated("xyz");
  for (const name of "abc") {
    await drain(name);
    await start(name, { store: false });
    await network.advance(5_000);
  }
  expect(peersOf("abc").map((peer) => localQueues(peer)[0]!.role)).toEqual(["client", "client", "client"]);
  await add("a");
  expect(await count("a")).toBe(2);
});

test("a new directory with peers answers no read until it has met another replica", async () => {
  const { start, crash, count } = await machines("abc");
  await crash("abc");
  await start("d");
  await expect(count("d")).rejects.toMatchObject({ code: "timeout" });
});

test("while two of three disks are full, nothing is confirmed, and a job that finishes does not run again", async () => {
  const world = new DirectoryWorld(3);
  const processes = [await world.start(0), await world.start(1), await world.start(2)];
  const mail = await processes[0]!.open();
  await world.advance(3_000);
  const jobs = [];
  let finish = () => {};
  mail.work((job) => {
    jobs.push(job);
    return new Promise<void>((resolve) => {
      finish = resolve;
    });
  });
  await world.until(mail.add("first"));
  await world.advance(1_000);
  const repairs = processes.slice(1).map((process) => world.disturb(process, "full-disk"));
  finish();
  await expect(world.until(mail.pause({ waitMs: 3_000 }))).rejects.toThrow("2 cannot store it");
  for (const repair of repairs) repair();
  await world.advance(15_000);
  expect([await world.until(mail.counts()), jobs.length]).toMatchObject([{ waiting: 0, running: 0 }, 1]);
});

test("the address of a learner stays stored while it becomes a voter", async () => {
  const stored: number[] = [];
  const { setSettings } = Resources.prototype;
  using _spy = vi.spyOn(Resources.prototype, "setSettings").mockImplementation(function (this: Resources, settings) {
    if (Object.keys(this.settings.voters).length === 3) stored.push(Object.keys(settings.voters).length);
    setSettings.call(this, settings);
  });
  const { start, disk, open, until } = await deployment({ dataDir: ["a", "b", "c"], peers: 0, latencyMs: [5, 10] });
  const peers = [..."abc"].map((dataDir) => start(dataDir));
  for (const dataDir of "abc") disk(dataDir).volume.syncMs = 150;
  await until((await open(peers[0]!)).set("key", 1));
  expect(stored.filter((count) => count < 3)).toEqual([]);
});
