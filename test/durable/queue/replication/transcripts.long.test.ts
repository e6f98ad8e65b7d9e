/**
 * Failovers, merges and handovers, message by message. Each line of a file in `transcripts/` is a request and its reply,
 * in the order of the replies. `t2:5/7` is a span of a history: term 2, confirmed up to position 5 of 7.
 */
import { expect, test } from "vitest";
import { cluster, dayMs, memoryCluster } from "../support/cluster.ts";
import { transcribe } from "../support/transcript.ts";
import { listed } from "../support/world.ts";

const transcribed = (world: Awaited<ReturnType<typeof cluster>>) => ({ ...world, ...transcribe(world.namesByPeer) });
/** Replicas in memory, whose open quorum needs the fewest messages. */
const scene = (...given: Parameters<typeof cluster>) => memoryCluster(...given).then(transcribed);
/** Replicas that can return with their copies. */
const sceneOnDisks = (names: string) => cluster(names).then(transcribed);

const later = { delayMs: dayMs };

test("a leader is elected with a second replica, and confirms a first call", async () => {
  const { network, app, start, until, note, matches } = await scene("A");
  note("B starts, and A can be elected");
  await start("B");
  await network.advance(5_000);
  note("A job is added, and B later learns that it is confirmed");
  await until(app.queue.add("mail", later));
  await network.advance(1_000);
  note("The lease has expired, so a read asks B first. The next one need not");
  const counts = [app.queue.count("delayed")];
  await network.advance(100);
  counts.push(app.queue.count("waiting"));
  expect(await until(Promise.all(counts))).toEqual([1, 0]);
  note("An idle queue sends nothing");
  await network.advance(600_000);
  await matches("01-election");
});

test("a removal gets its completion record once it is confirmed", async () => {
  const { network, app, until, note, matches } = await scene("AB");
  const id = await until(app.queue.add("mail", later));
  await network.advance(1_000);
  note("The job is removed");
  expect(await until(app.queue.remove(id))).toBe(true);
  await network.advance(1_000);
  await matches("02-removal");
});

test("a running job continues through a failover", async () => {
  const { network, replicas, app, until, note, matches } = await scene("ABC");
  const finishers = [];
  app.queue.work(() => new Promise((resolve) => finishers.push(resolve)));
  await until(app.queue.add("mail"));
  await network.advance(1_000);
  note("A crashes. B gets the vote and the copy of C, and the worker's attempt");
  network.crash(replicas[0].peer);
  await network.advance(10_000);
  note("The job ends");
  finishers[0]();
  await network.advance(1_000);
  expect([finishers.length, await until(app.queue.count("running"))]).toEqual([1, 0]);
  await matches("03-failover");
});

test("a resend returns the first result", async () => {
  const { network, replicas, app, until, note, matches } = await scene("ABC");
  const id = await until(app.queue.add("mail", later));
  await network.advance(1_000);
  note("A crashes when only B has the removal. The job is gone, and yet the resent call says true");
  const removal = app.queue.remove(id);
  await network.advance(2);
  network.crash(replicas[0].peer);
  expect(await until(removal)).toBe(true);
  await matches("04-resend");
});

test("a new leader takes the copy of a follower that is ahead", async () => {
  const { network, replicas, app, until, note, matches } = await scene("ABC");
  const id = await until(app.queue.add("old", later));
  await network.advance(1_000);
  network.partition([replicas[1].peer]);
  await network.advance(20_000);
  note("B is cut off, so A and C confirm a change");
  await until(app.queue.update(id, { payload: "new" }));
  await network.advance(1_000);
  note("A crashes, and B returns");
  network.crash(replicas[0].peer);
  network.heal();
  await network.advance(60_000);
  expect((await until(replicas[1].queue.get(id))).text()).toBe("new");
  await matches("05-follower-ahead");
});

test("a frozen leader that returns starts no job that its successor has postponed", async () => {
  const { network, replicas, app, until, note, matches } = await scene("ABC", {}, { maxPauseMs: 0 });
  const runs = [];
  replicas[0].queue.work((job) => void runs.push(job.id));
  const id = await until(app.queue.add("mail", { delayMs: 20_000 }));
  await network.advance(1_000);
  network.freeze(replicas[0].peer);
  await network.advance(10_000);
  note("A is frozen, and B postpones a job");
  await until(app.queue.update(id, later));
  await network.advance(20_000);
  note("A thaws when the job seems due. It can't start it, is refused for its old term, and is elected again");
  network.thaw(replicas[0].peer);
  await network.advance(30_000);
  expect(runs).toEqual([]);
  await matches("06-frozen-leader");
});

test("the unconfirmed removal of a crashed leader is discarded", async () => {
  const { network, replicas, app, start, until, note, matches } = await sceneOnDisks("ABC");
  const id = await until(app.queue.add("mail", later));
  await network.advance(1_000);
  network.partition([replicas[0].peer]);
  replicas[0].queue.remove(id).catch(() => {});
  await network.advance(100);
  network.crash(replicas[0].peer);
  network.heal();
  await network.advance(20_000);
  note("A returns with a removal that only its own file has");
  await start("A");
  expect(await until(listed(app.queue, "delayed"))).toEqual(["mail"]);
  await matches("07-superseded-removal");
});

test("a job that only a superseded copy has is admitted, unless its key is taken", async () => {
  const { network, replicas, app, start, until, note, matches } = await sceneOnDisks("ABC");
  network.partition([replicas[0].peer]);
  for (const key of ["taken", "free"]) replicas[0].queue.add("late", { key, ...later }).catch(() => {});
  await network.advance(100);
  network.crash(replicas[0].peer);
  network.heal();
  await until(app.queue.add("confirmed", { key: "taken", ...later }));
  await network.advance(1_000);
  note("A returns with two unconfirmed jobs. The key of the first has been taken meanwhile");
  await start("A");
  const jobs = await until(Promise.all(["taken", "free"].map((key) => app.queue.get(key))));
  expect(jobs.map((job) => job.text())).toEqual(["confirmed", "late"]);
  await matches("08-late-jobs");
});

test("diverged copies are merged after both sides of a partition have continued", async () => {
  const { network, replicas, app, until, note, matches } = await scene("AB", { copies: 1 });
  const [one, other] = replicas.map(({ queue }) => queue);
  const id = await until(one.add("old", later));
  await network.advance(1_000);
  network.partition([replicas[1].peer, app.peer]);
  await network.advance(60_000);
  await until(other.update(id, { payload: "of B", priority: 2 }));
  await until(one.update(id, { payload: "of A", priority: 1 }));
  await until(one.pause());
  await network.advance(1_000);
  note("With one copy, both have confirmed changes. B's term is later, so its call wins whole. A's pause stays");
  network.heal();
  await network.advance(60_000);
  const job = await until(one.get(id));
  expect([job.text(), job.priority, (await until(other.status())).isPaused]).toEqual(["of B", 2, true]);
  await matches("09-diverged");
});

test("a follower applies a group that spans pages as a whole", async () => {
  const { network, app, until, note, matches } = await scene("AB");
  await until(app.queue.add("old", { key: "k", ...later }));
  await network.advance(1_000);
  note("A large job replaces a small one. B applies the first page only with the second");
  await until(app.queue.add("new".padEnd(500_000), { key: "k", replace: true, ...later }));
  await matches("10-group");
});

test("a standby gets the pause, but no job", async () => {
  const { network, app, until, note, matches } = await scene("ABCD");
  note("D is a standby");
  await until(app.queue.add("mail", later));
  await network.advance(1_000);
  note("It gets the pause once that is confirmed, and before the call resolves");
  await until(app.queue.pause());
  await matches("11-standby");
});

test("a leader hands over to the replicas that stay", async () => {
  const { network, replicas, app, until, note, matches } = await scene("ABC");
  await until(app.queue.add("mail", later));
  await network.advance(1_000);
  note("A drains. B is elected without waiting for A's lease, empties A's copy, and releases it");
  await until(replicas[0].peer.drain());
  expect(await until(app.queue.count("delayed"))).toBe(1);
  await matches("12-handover");
});

test("the last replicas keep the job in their files across a restart", async () => {
  const { network, replicas, app, start, until, note, matches } = await sceneOnDisks("AB");
  await until(app.queue.add("mail", later));
  await network.advance(1_000);
  note("Both drain, and leave the job in their files");
  await until(Promise.all(replicas.map(({ peer }) => peer.drain())));
  note("They start in the other order");
  await start("B");
  await start("A");
  expect(await until(app.queue.count("delayed"))).toBe(1);
  await matches("13-full-stop");
});
