import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { blockOf, headOf, newMarker, whyForeign } from "../../../../src/durable/queue/file/format.ts";
import { openQueue, recoverQueue } from "../../../../src/durable/queue/index.ts";
import { doubtfulError, type StateRecord } from "../../../../src/durable/queue/model/records.ts";
import { AnswerError } from "../../../../src/index.ts";
import { readContent } from "../support/file-content.ts";
import { addPeerOn, diskWith, empty, numbers, queueWorld, sleep, TestDisk } from "../support/world.ts";

const isEmptied = async ({ content }: TestDisk) =>
  (await readContent(content)).records.some(({ type }) => type === "clear");

test.each([0, 1])("add waits for the disk of replica %i, and a burst shares one write", async (slow) => {
  const { network, client, replica, add, runs } = await queueWorld();
  const disks = [new TestDisk(), new TestDisk()];
  const all = [await replica({ disk: disks[0] }), await replica({ disk: disks[1] })];
  Object.assign(disks[slow]!, { commits: 0, stall: () => sleep(all[slow]!.peer, 500) });
  await add(numbers(100));
  for (const { peer } of all) network.crash(peer);
  expect(disks[slow]!.commits).toBe(1);
  (await replica({ copies: 1, disk: diskWith(disks[slow]!.content) })).work();
  await network.until(recoverQueue(client, { copies: 1 }));
  await network.advance(5_000);
  expect(runs).toEqual(numbers(100));
});

test.each([
  [0, 100],
  [1, 100],
  [1, 900],
])("a follower's own add waits for the disk of replica %i, which takes %i ms", async (slow, writeMs) => {
  const { network, replica, counts } = await queueWorld();
  const disks = [new TestDisk(), new TestDisk()];
  const all = [await replica({ disk: disks[0] }), await replica({ disk: disks[1] })];
  disks[slow]!.stall = () => sleep(all[slow]!.peer, writeMs);
  await network.until(all[1]!.queue.add("hello"));
  expect(disks.map(({ content }) => content.includes("hello"))).toEqual([true, true]);
  expect(await counts()).toEqual({ ...empty, waiting: 1 });
  disks[slow]!.isFull = true;
  await expect(network.until(all[1]!.queue.add("more", { waitMs: 5_000 }))).rejects.toThrow("the disk is full");
});

test("a write that fails while the replica closes is tried once more", async () => {
  const { network, replica, add, counts } = await queueWorld();
  const disk = new TestDisk();
  const first = await replica({ copies: 1, disk });
  await add(["a"]);
  disk.beforeCall = async (call) => {
    if (call !== "append") return;
    await sleep(network.peers[0]!, 100);
    disk.content = Buffer.alloc(0);
    throw new Error("it was deleted or replaced");
  };
  void first.queue.pause().catch(() => {});
  await network.advance(10);
  await network.until(first.peer.close());
  await replica({ copies: 1, disk: diskWith(disk.content) });
  expect(await counts()).toEqual({ ...empty, waiting: 1 });
});

test("a graceful restart of all processes runs no job twice", async () => {
  const { network, replica, start, add, runs } = await queueWorld();
  const startAll = async () => [await replica({ dataDir: "a" }), await replica({ dataDir: "b" }), await start()];
  const before = await startAll();
  await add(numbers(30));
  for (const [index, { work }] of before.entries()) work(1_000 * (index + 1));
  await network.advance(500);
  await network.until(Promise.all(before.map(({ peer }) => peer.drain())));
  for (const { work } of await startAll()) work();
  await network.advance(10_000);
  expect(runs.sort()).toEqual(numbers(30).sort());
});

test("the last replica hands over to a successor that has only just opened its own file", async () => {
  const { network, replica, add, counts } = await queueWorld();
  const old = await replica({ copies: 1, dataDir: "a" });
  await add(["a"]);
  await openQueue(network.addPeer({ dataDir: "b" }), "mail", { copies: 1 });
  await network.until(old.peer.drain());
  expect(await counts()).toEqual({ ...empty, waiting: 1 });
});

test("a full disk accepts nothing, loses nothing, and is used again when it has space", async () => {
  const { network, replica, add, events, runs, counts } = await queueWorld();
  const disk = new TestDisk();
  const first = await replica({ copies: 1, disk });
  await add(["a"]);
  disk.isFull = true;
  await expect(add(["b"], { waitMs: 3_000 })).rejects.toThrow("the disk is full");
  network.crash(first.peer);
  const second = await replica({ copies: 1, disk });
  second.work();
  await network.advance(3_000);
  expect([runs, second.local().fileError]).toEqual([["a"], "cannot write disk-1/mail.queue: the disk is full"]);
  disk.isFull = false;
  await add(["c"], { delayMs: 600_000 });
  network.crash(second.peer);
  await replica({ copies: 1, disk });
  expect(await counts()).toEqual({ ...empty, delayed: 1 });
  const ofMail = events.filter(({ path }) => path.endsWith("/mail.queue"));
  expect(ofMail.map(({ message }) => /full|incomplete|again/.exec(message)?.[0])).toEqual([
    "full",
    "incomplete",
    "full",
    "again",
  ]);
});

test("a damaged file is set aside, reported, and refilled", async () => {
  const { network, client, replica, add, events, counts } = await queueWorld();
  const disk = new TestDisk();
  const [first, second] = [await replica({ disk }), await replica({ dataDir: "other" })];
  for (const payload of ["first", "second", "third"]) await add([payload]);
  network.crash(first.peer);
  const { content } = disk;
  content[content.indexOf("second")] = 0;
  disk.content = content;
  const third = await replica({ disk });
  // A damaged file may have lost its votes, so it is no longer one of the two voters.
  expect((await network.until(recoverQueue(client))).missing).toHaveLength(1);
  await add(["fourth"]);
  expect(disk.aside).toEqual(content);
  expect(events).toMatchObject([
    { code: "file-damaged", message: expect.stringMatching(/damaged.* 2 jobs were recovered/) },
  ]);
  for (const { peer } of [second, third]) network.crash(peer);
  await replica({ copies: 1, disk });
  await network.until(recoverQueue(client, { copies: 1 }));
  expect(await counts()).toEqual({ ...empty, waiting: 4 });
});

test.each([
  [1, "leads"],
  [1, "follows"],
  [25, "leads"],
  [25, "follows"],
])("a replica whose file is %i hours old repeats no job if it %s", async (hours, role) => {
  const { network, replica, add, runs, failed, doubtful, counts } = await queueWorld();
  const disk = new TestDisk();
  const first = await replica({ copies: 1, disk });
  await add(["finished"]);
  await network.until(first.queue.add("delayed", { delayMs: 1e9 }));
  const stale = diskWith(disk.content);
  first.work();
  await network.advance(100);
  await network.until(first.peer.drain());
  const laterMs = hours * 3_600_000;
  const second = await replica({ copies: 1, disk }, laterMs);
  await network.until(second.queue.add("new"));
  await network.until(second.peer.drain());
  for (const one of role === "leads" ? [stale, disk] : [disk, stale]) (await replica({ disk: one }, laterMs)).work();
  await network.advance(5_000);
  expect(runs).toEqual(["finished", "new"]);
  expect(await doubtful()).toEqual(hours > 24 ? ["finished"] : []);
  expect([await failed(), await counts()]).toEqual([[], { ...empty, delayed: 1 }]);
});

test.each([
  [0, 1, 2],
  [2, 1, 0],
  [1, 2, 0],
])(
  "old files that return in the order %i, %i, %i leave a finished job doubtful until it is retried",
  async (...order) => {
    const { network, client, replica, add, runs, doubtful, counts } = await queueWorld();
    const disk = new TestDisk();
    const first = await replica({ copies: 1, disk });
    const [id] = await add(["finished"], { attempts: 1 });
    const stale = [diskWith(disk.content)];
    const stop = first.queue.work(() => Promise.reject(new AnswerError("no")));
    await network.advance(500);
    stale.push(diskWith(disk.content));
    stop();
    await network.until(client.retry(id!));
    stale.push(diskWith(disk.content));
    first.work();
    await network.advance(500);
    await network.until(first.peer.drain());
    const current = await replica({ copies: 1, disk }, 25 * 3_600_000);
    current.work();
    await network.until(current.queue.add("new"));
    for (const index of order) {
      await replica({ copies: 1, disk: stale[index] });
      await network.advance(2_000);
      expect([runs, await doubtful(), await counts()]).toEqual([["finished", "new"], ["finished"], empty]);
    }
    expect(await network.until(client.status())).toMatchObject({ doubtfulJobs: 1 });
    await network.until(client.retry(id!));
    await network.advance(500);
    expect([runs, await doubtful()]).toEqual([["finished", "new", "finished"], []]);
  },
);

test("the full disk of the only follower does not stop the jobs of a leader in memory", async () => {
  const { network, replica, add, runs } = await queueWorld();
  const disk = new TestDisk();
  (await replica()).work();
  // This machine does not open the queue, so its directory keeps a copy, but is no voter to wait for.
  addPeerOn(network, { mail: disk });
  await add(numbers(50), { delayMs: 1_000 });
  disk.isFull = true;
  await network.advance(5_000);
  expect(runs).toEqual(numbers(50));
});

test("compaction shrinks the file, and keeps the jobs that are added meanwhile", async () => {
  const { network, replica, add, client, counts } = await queueWorld();
  const disk = new TestDisk();
  const { peer } = await replica({ copies: 1, disk });
  const ids = await add(numbers(30).map((one) => one.padEnd(200_000)));
  disk.stall = () => sleep(peer, 20);
  await network.until(Promise.all(ids.slice(4).map((id) => client.remove(id))));
  let added = 0;
  for (; disk.content.length > 1_000_000 && added < 50; added++) await add(["small"]);
  expect(added).toBeGreaterThan(1);
  expect(added).toBeLessThan(50);
  network.crash(peer);
  await replica({ copies: 1, disk: diskWith(disk.content) });
  expect(await counts()).toEqual({ ...empty, waiting: 4 + added });
});

test("a truncation or a changed byte anywhere in a file costs at most one block, and never goes unnoticed", async () => {
  const marker = newMarker();
  const blocks = [1, 2, 3].map((at) => blockOf([{ type: "horizon", at }], marker));
  const file = Buffer.concat([headOf("mail", marker), blockOf([], marker), ...blocks]);
  const read = async (bytes: Buffer) => {
    const { records, condition } = await readContent(bytes);
    return { records: records.length, verdict: condition };
  };
  for (let cut = 1; cut < blocks[2]!.length; cut++)
    expect(await read(file.subarray(0, -cut))).toEqual({ records: 2, verdict: "torn" });
  for (let at = 0; at < file.length; at++) {
    const changed = Buffer.from(file);
    changed[at]! ^= 0x42;
    const { records, verdict } = await read(changed);
    expect(records).toBeGreaterThanOrEqual(verdict === "intact" ? 3 : 2);
    expect(whyForeign((await readContent(changed)).head, "mail")).toBeUndefined();
  }
  expect(await read(Buffer.alloc(10_000))).toEqual({ records: 0, verdict: "damaged" });
});

/** Never write this file again: every later release must open it. */
const version1 = () => readFileSync(new URL("format-1.queue", import.meta.url));

test("a file of format 1 opens with all its jobs and its pause", async () => {
  const { network, replica, client, add, failed, events } = await queueWorld();
  const { queue } = await replica({ copies: 1, disk: diskWith(version1()) });
  expect(await network.until(client.status())).toMatchObject({
    isPaused: true,
    counts: { waiting: 2, delayed: 1, running: 1, failed: 1 },
  });
  expect((await failed()).map((job) => [job.text(), job.attempts, job.error])).toEqual([["failed", 3, "Zoë is away"]]);
  expect(await add(["duplicate"], { dedupeKey: "clé" })).toEqual(["0123456789abcdef0123456789abcdef-1-1.1"]);
  const jobs: unknown[] = [];
  queue.work((job) => jobs.push([job.payload.toString("latin1"), job.attempt, job.headers]));
  await network.until(client.resume());
  await network.advance(10_000);
  expect(jobs).toEqual([
    ["urgent", 1, {}],
    ["\x00\xff", 1, { tenant: "ü" }],
    ["running", 2, {}],
  ]);
  expect(events).toEqual([]);
});

test("the file of another queue or of a later release is refused, and stays as it is", async () => {
  const { network } = await queueWorld();
  const later = version1();
  later.set([4, 0xfb], 8);
  for (const [name, content, why] of [
    ["other", version1(), 'holds the queue "mail"'],
    ["mail", later, "format 4"],
  ] as const) {
    const disk = diskWith(content);
    await expect(network.until(openQueue(addPeerOn(network, { [name]: disk }), name))).rejects.toThrow(why);
    expect(disk.content).toEqual(content);
  }
});

test.each(["leads", "follows"])(
  "a drained replica that %s after a recovery keeps an outdated file from repeating jobs",
  async (role) => {
    const { network, client, replica, start, add, runs, counts } = await queueWorld();
    const pair = [new TestDisk(), new TestDisk()];
    const [first, outdated] = [await replica({ disk: pair[0] }), await replica({ disk: pair[1] })];
    const second = await replica({ disk: new TestDisk() });
    await add(["x", "y"]);
    await network.advance(500);
    network.crash(outdated.peer);
    await network.advance(20_000);
    const third = await replica({ disk: new TestDisk() });
    (await start()).work();
    await network.advance(2_000);
    for (const { peer } of [first, second, third]) await network.until(peer.drain());
    for (const disk of role === "leads" ? pair : pair.reverse()) await replica({ disk });
    await network.advance(15_000);
    await network.until(recoverQueue(client));
    expect([runs, await counts()]).toEqual([["x", "y"], empty]);
  },
);

test.each(["leads", "follows"])(
  "a replica with an old emptied file that %s does not count as a copy, and makes no job doubtful",
  async (role) => {
    const { network, client, replica, add, events, doubtful, counts } = await queueWorld();
    const disks = numbers(3).map(() => new TestDisk());
    const all = [];
    for (const disk of disks) all.push(await replica({ disk }));
    await network.until(all[0]!.queue.add("delayed", { delayMs: 1e9 }));
    const [id] = await add(["removed"]);
    await network.until(client.remove(id!));
    await network.advance(500);
    const standby = new TestDisk();
    all.push(await replica({ disk: standby }));
    await network.advance(660_000);
    await add(["wakes the leader"]).then(([other]) => network.until(client.remove(other!)));
    await network.advance(500);
    for (const { peer } of all.reverse()) await network.until(peer.drain());
    expect(await isEmptied(standby)).toBe(true);
    const laterMs = 25 * 3_600_000;
    const pair = [standby, new TestDisk()];
    const early = [];
    for (const disk of role === "leads" ? pair : pair.reverse()) early.push(await replica({ disk }, laterMs));
    await network.advance(15_000);
    await network.until(recoverQueue(client));
    await network.advance(15_000);
    expect(events.filter(({ code }) => code === "jobs-missing")).toHaveLength(role === "leads" ? 1 : 0);
    await network.until(early[0]!.queue.add("new"));
    await replica({ disk: disks[0] }, laterMs);
    expect([await doubtful(), await counts()]).toEqual([[], { ...empty, waiting: 1, delayed: 1 }]);
  },
);

test.each([
  ["an earlier attempt", "leads", 2, -1_000, []],
  ["an earlier attempt", "follows", 2, -1_000, []],
  ["an earlier retry", "follows", 2 ** 24 + 2, -1_000, []],
  ["a later retry", "leads", 2 ** 24 + 1, 1_000, ["old"]],
  ["a later retry", "follows", 2 ** 24 + 1, 1_000, ["old"]],
])(
  "a doubtful job of release 0.5 runs only after a later retry: a file with %s %s",
  async (_, role, version, afterMs, ran) => {
    const { network, replica, start, runs, doubtful } = await queueWorld();
    const key = { producer: "aaaa-1-1", seq: 1 };
    const [addedAt, doubtedAt] = [network.now - 9e8, network.now - 1e8];
    function fileWith(state: Pick<StateRecord, "version" | "phase" | "at" | "detail">) {
      const marker = newMarker();
      const records = [
        { type: "job", ...key, addedAt, dueAt: addedAt, priority: 0, dedupeKey: "", settings: "", payload: "old" },
        { type: "state", ...key, attempts: 1, crashes: 0, ...state },
      ] as const;
      return diskWith(Buffer.concat([headOf("mail", marker, 1), blockOf(records, marker), blockOf([], marker)]));
    }
    const pair = [
      fileWith({ version, phase: "waiting", at: doubtedAt + afterMs, detail: "" }),
      fileWith({ version: 1, phase: "failed", at: doubtedAt, detail: doubtfulError }),
    ];
    for (const disk of role === "leads" ? pair : pair.reverse()) await replica({ disk });
    (await start()).work();
    await network.advance(5_000);
    expect([runs, await doubtful()]).toEqual([ran, ran.length === 0 ? ["old"] : []]);
  },
);

test("a file of format 2 opens with all its data, also after it has been rewritten", async () => {
  const { network, client, replica } = await queueWorld();
  const disk = diskWith(readFileSync(new URL("format-2.queue", import.meta.url)));
  network.crash((await replica({ copies: 1, disk })).peer);
  await replica({ copies: 1, disk });
  const reads = [client.get("a"), client.logs("a"), client.get("b"), client.settings(), client.schedules()];
  expect(await network.until(Promise.all(reads))).toMatchObject([
    { state: "completed", progress: 50, result: { sent: true } },
    ["one"],
    { state: "delayed", priority: -2, payload: Buffer.from("new") },
    { concurrency: 3, keepCompleted: { count: 5 } },
    [{ name: "yearly", cron: "0 0 1 7 *", timeZone: "Asia/Tokyo" }],
  ]);
});

test("a file of format 3 opens with all its data, also after it has been rewritten", async () => {
  const { network, client, replica, doubtful } = await queueWorld();
  const disk = diskWith(readFileSync(new URL("format-3.queue", import.meta.url)));
  network.crash((await replica({ copies: 1, disk })).peer);
  await replica({ copies: 1, disk });
  // The queue's clock must first pass the time at which the job was retried.
  await network.advance(2_000);
  const jobs = ["completed", "retried", "changed", "removed", "taken"].map((key) => client.get(key));
  const reads = [...jobs, client.logs("completed"), client.status(), client.settings(), client.schedules()];
  expect([await doubtful(), ...(await network.until(Promise.all(reads)))]).toMatchObject([
    ["late"],
    { state: "completed", result: { sent: true } },
    { state: "waiting", attempts: 0 },
    { state: "delayed", priority: -2, payload: Buffer.from("new") },
    undefined,
    { payload: Buffer.from("confirmed") },
    ["one"],
    { isPaused: true },
    { concurrency: 3, keepCompleted: { count: 5 } },
    [{ name: "yearly", cron: "0 0 1 7 *", timeZone: "Asia/Tokyo" }],
  ]);
});
