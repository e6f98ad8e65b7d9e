/** A draining factory leaves its queues with factories that may be its successors, and those don't serve them. */
import { expect, test } from "vitest";
import { extensionKey } from "../../src/api/extension.js";
import { copyStepMs } from "../../src/queue/factory/copy-messages.js";
import { Requests } from "../../src/queue/group/storage-requests.js";
import { completionsMaxAgeMs } from "../../src/queue/model/store.js";
import { serviceWorld } from "./services.js";
import { jobsOf } from "./virtual-world.js";

const one = { copies: 1 };
const codesOf = (...processes) => processes.flatMap(({ warnings }) => warnings.map(({ code }) => code));

async function world() {
  const world = await serviceWorld();
  const { until } = world;
  /** Runs calls on a queue that the process's application opens, and closes the handle again. */
  async function use(process, name, calls) {
    await process.open(name);
    const queue = process.queue(name);
    const result = await until(calls(queue));
    await until(queue.close());
    return result;
  }
  const fill = (process, name, count = 3, data: unknown = 0) =>
    use(process, name, (queue) => queue.addBulk(jobsOf(count, data)));
  const count = (process, name) => use(process, name, (queue) => queue.count());
  /** A process with three jobs in the queue "ann". */
  async function owner(disk = "old") {
    const process = await world.service(disk, undefined, one);
    await fill(process, "ann");
    return process;
  }
  /** A process that has no queue in common with any other. */
  const stranger = (disk, options = one) => world.service(disk, `own-${disk}`, options);
  return { ...world, use, fill, count, owner, stranger };
}

test.each([
  { copies: 1, olds: 1, news: 1, stop: "in turn" },
  { copies: 1, olds: 2, news: 5, stop: "in turn" },
  { copies: 1, olds: 3, news: 2, stop: "together" },
  { copies: 2, olds: 2, news: 2, stop: "in turn" },
  { copies: 2, olds: 2, news: 5, stop: "together" },
  { copies: 2, olds: 3, news: 3, stop: "in turn" },
])("any new machine has the jobs of a queue that it opens after the deployment: %j", async (plan) => {
  const { service, stranger, fill, count, until, network } = await world();
  const options = { copies: plan.copies };
  const tenants = Array.from({ length: 5 }, (_, index) => `tenant${index}`);
  const [olds, news] = [[], []];
  for (let index = 0; index < plan.olds; index++) olds.push(await service(`old${index}`, undefined, options));
  for (const [index, tenant] of tenants.entries()) {
    for (let copy = 0; copy < plan.copies; copy++) await olds[(index + copy) % plan.olds].open(tenant);
    await fill(olds[index % plan.olds], tenant, 1 + index);
  }
  for (let index = 0; index < plan.news; index++) news.push(await stranger(`new${index}`, options));
  if (plan.stop === "together") await until(Promise.all(olds.map(({ peer }) => peer.drain())));
  else for (const old of olds) await old.drain();
  await network.advance(5_000);
  expect(tenants.filter((tenant) => news.some(({ stores }) => stores(tenant)))).toEqual([]);
  for (const [index, tenant] of tenants.entries()) expect(await count(news[index % plan.news], tenant)).toBe(1 + index);
  expect(codesOf(...olds, ...news)).toEqual([]);
});

test("a dormant copy serves no client, even after a restart or next to a new volunteer in memory", async () => {
  const { owner, stranger, start, count, until } = await world();
  const old = await owner();
  const next = await stranger("next");
  await old.drain();
  await next.drain();
  const restarted = await stranger("next");
  await start({ store: true, ...one });
  await expect(until((await start()).queue("ann").add("job", 0))).rejects.toMatchObject({ code: "timeout" });
  expect(await count(restarted, "ann")).toBe(3);
  expect(codesOf(old, next, restarted)).toEqual(["queue-recovered"]);
});

test("a new storage process serves a client with the jobs of a dormant copy", async () => {
  const { owner, stranger, service, start, until } = await world();
  const old = await owner();
  const holder = await stranger("holder");
  await old.drain();
  const store = await service("store", undefined, one);
  const queue = (await start()).queue("ann");
  await until(queue.add("job", 0));
  expect([await until(queue.count()), holder.stores("ann"), codesOf(old, holder, store)]).toEqual([4, false, []]);
});

test("a volunteer serves the file of another that has drained before it could become a replica", async () => {
  const { stranger, start, until, network } = await world();
  const old = await stranger("old");
  const client = await start();
  await until(client.queue("ann").addBulk(jobsOf(3)));
  await until(client.peer.drain());
  const next = await stranger("next");
  const { fileOf } = next.disk.folder;
  let isBroken = true;
  old.peer[extensionKey].onClose(async () => {
    isBroken = false;
  });
  next.disk.folder.fileOf = (queue) => {
    const file = fileOf(queue);
    return { ...file, open: () => (isBroken ? Promise.reject(new Error("the disk is busy")) : file.open()) };
  };
  await old.drain();
  await network.advance(15_000);
  expect(await until((await start()).queue("ann").count())).toBe(3);
});

test("a volunteer keeps serving a queue after it has merged the copy of a draining factory", async () => {
  const { owner, stranger, start, until, network, count } = await world();
  const old = await owner();
  const holder = await stranger("holder");
  await old.drain();
  // While the holder is cut off, a volunteer creates the queue again for a client.
  network.partition([holder.peer]);
  await network.advance(60_000);
  const volunteer = await stranger("volunteer");
  const client = await start();
  await until(client.queue("ann").add("job", 0));
  await until(client.peer.drain());
  network.heal();
  await network.advance(120_000);

  await holder.drain();
  await network.advance(3_000);
  expect(volunteer.stores("ann")).toBe(true);
  expect(await count(await stranger("next"), "ann")).toBe(4);
});

test("the drained factory keeps its own file", async () => {
  const { owner, stranger, count, network } = await world();
  const old = await owner();
  const next = await stranger("next");
  await old.drain();
  network.crash(next.peer);
  expect(await count(await stranger("old"), "ann")).toBe(3);
});

test("a copy that is never opened is passed on by each deployment, with its pause", async () => {
  const { owner, stranger, use } = await world();
  let running = await owner();
  await use(running, "ann", (queue) => queue.pause());
  for (const disk of "abc") {
    const next = await stranger(disk);
    await running.drain();
    expect(codesOf(running)).toEqual([]);
    running = next;
  }
  expect(await use(running, "ann", (queue) => Promise.all([queue.count(), queue.isPaused()]))).toEqual([3, true]);
});

test("a file that is larger than a message is copied whole", async () => {
  const { owner, stranger, fill, count } = await world();
  const old = await owner();
  for (let round = 0; round < 6; round++) await fill(old, "ann", 10, "x".repeat(50_000));
  const next = await stranger("next");
  await old.drain();
  expect(await count(next, "ann")).toBe(63);
});

test("a queue that is opened at any moment of the drain gets its jobs", async () => {
  for (let delayMs = 1_990; delayMs < 2_050; delayMs += 3) {
    const { owner, stranger, count, network, until } = await world();
    const old = await owner();
    const next = await stranger("next");
    const draining = old.peer.drain();
    await network.advance(delayMs);
    await next.open("ann");
    await until(draining);
    expect([delayMs, await count(next, "ann"), codesOf(old)]).toEqual([delayMs, 3, []]);
  }
});

test("a queue that is opened while its copy is on the way does not appear empty", async () => {
  const { owner, stranger, count, network, until } = await world();
  const old = await owner();
  const next = await stranger("next");
  const { fileOf } = old.disk.folder;
  old.disk.folder.fileOf = (queue) => {
    const file = fileOf(queue);
    const pause = new Promise((resolve) => old.peer[extensionKey].schedule.after(3_000, resolve));
    return { ...file, open: () => pause.then(file.open) };
  };
  const draining = old.peer.drain();
  await network.advance(3_000);
  expect(await count(next, "ann")).toBe(3);
  await until(draining);
});

test("a job that outlasts the drain's timeout does not keep the others on the old disk", async () => {
  const { owner, stranger, use, until } = await world();
  const old = await owner();
  const next = await stranger("next");
  old.peer.onDrain(() => new Promise(() => {}));
  await expect(until(old.peer.drain())).rejects.toMatchObject({ code: "timeout" });
  expect(await use(next, "ann", (queue) => queue.count())).toBe(3);
});

test("a factory in memory hands its jobs to a successor that has not opened the queue", async () => {
  const { start, stranger, count, until } = await world();
  const old = await start({ store: true, ...one });
  await until(old.queue("ann").addBulk(jobsOf(3)));
  const next = await stranger("next");
  await until(old.peer.drain());
  expect([await count(next, "ann"), codesOf(old)]).toEqual([3, []]);
});

test("a dormant copy stays closed when its only owner returns, and is brought up to date daily", async () => {
  const { owner, stranger, service, count, network } = await world();
  const old = await owner();
  const mail = await stranger("mail");
  await old.drain();
  expect(mail.disk.folder.queues()).toContain("bull:ann");
  const returned = await service("old", undefined, one);
  await network.advance(3_000);
  expect([mail.disk.folder.queues(), mail.stores("ann")]).toEqual([["bull:own-mail", "bull:ann"], false]);
  await returned.worker("ann").run(3, "failed");
  await network.advance(completionsMaxAgeMs + 10_000);
  expect(mail.stores("ann")).toBe(false);
  network.crash(returned.peer);
  await network.advance(10_000);
  expect(await count(mail, "ann")).toBe(0);
});

test("an owner in memory gets the jobs of a dormant copy only once", async () => {
  const { owner, stranger, start, network, until } = await world();
  const old = await owner();
  await stranger("mail");
  await old.drain();
  for (const jobs of [3, 0]) {
    const next = await start({ store: true, ...one });
    const queue = next.queue("ann");
    await network.advance(3_000);
    expect(await until(queue.count())).toBe(jobs);
    await next.worker("ann").run(jobs, "completed");
    await network.advance(1_000);
    network.crash(next.peer);
    await network.advance(10_000);
  }
});

test.each([
  { left: 0, restored: 0, codes: [] },
  { left: 1, restored: 3, codes: ["queue-recovered"] },
])("a copy repeats no job in silence after its returned owner has crashed with its disk: %j", async (plan) => {
  const { owner, stranger, service, count, network } = await world();
  const old = await owner();
  await stranger("mail");
  await old.drain();
  const returned = await service("old", "ann", one);
  await returned.worker("ann").run(3 - plan.left, "completed");
  await network.advance(1_000);
  network.crash(returned.peer);
  await network.advance(10_000);
  const next = await service("next", "ann", one);
  await network.advance(10_000);
  expect([await count(next, "ann"), codesOf(next)]).toEqual([plan.restored, plan.codes]);
});

/** A copy at "mail", which is down while the owner returns and changes the queue. */
async function staleCopy(change) {
  const all = await world();
  const old = await all.owner();
  const mail = await all.stranger("mail");
  await old.drain();
  await mail.drain();
  const returned = await all.stranger("old");
  await all.use(returned, "ann", change);
  await all.network.advance(5_000);
  return { ...all, returned };
}
const allJobs = (queue) => queue.getJobs().then((jobs) => jobs.map(({ data }) => data));

test("a stale copy brings back no job whose completion the owner has forgotten", async () => {
  const { returned, stranger, use, network } = await staleCopy((queue) => queue.drain());
  await network.advance(completionsMaxAgeMs + 3_600_000);
  await use(returned, "ann", (queue) => queue.add("job", "new"));
  const mail = await stranger("mail");
  expect([await use(mail, "ann", allJobs), codesOf(returned, mail)]).toEqual([["new"], []]);
});

test.each(["the stale copy", "no copy"])("the latest copy wins if the queue is opened next to %s", async (where) => {
  const { returned, stranger, use } = await staleCopy((queue) => queue.drain());
  await stranger("next");
  await returned.drain();
  const mail = await stranger("mail");
  expect(await use(where === "no copy" ? await stranger("third") : mail, "ann", allJobs)).toEqual([]);
});

test.each(["opens", "finds"])(
  "an earlier owner that %s its outdated file never shows its finished jobs",
  async (how) => {
    const { owner, stranger, service, start, use, until } = await world();
    const old = await owner();
    const next = await stranger("next");
    await old.drain();
    await use(next, "ann", (queue) => queue.drain());
    await stranger("mail");
    await next.drain();
    const client = (await start()).queue("ann");
    const counting = client.count();
    await service("old", how === "opens" ? "ann" : undefined, one);
    expect(await until(counting)).toBe(0);
  },
);

test.each(["is fetched", "is passed on", "joins the new queue"])(
  "a stale copy that no running factory can recognize restores its jobs with a warning, if it %s",
  async (how) => {
    const { returned, stranger, count, network } = await staleCopy((queue) => queue.drain());
    await returned.drain();
    const next = await stranger("next");
    if (how === "joins the new queue") await next.open("ann");
    const mail = await stranger("mail");
    if (how === "is passed on") await mail.drain();
    await network.advance(3_000);
    expect([await count(next, "ann"), codesOf(mail, next)]).toEqual([3, ["queue-recovered"]]);
  },
);

test.each(["holder", "owner"])("a restart of all factories reports nothing if the %s starts first", async (first) => {
  const { owner, stranger, service, count } = await world();
  const old = await owner();
  const mail = await stranger("mail");
  await old.drain();
  await mail.drain();
  const early = first === "holder" ? await stranger("mail") : undefined;
  const returned = await service("old", "ann", one);
  const holder = early ?? (await stranger("mail"));
  expect([await count(returned, "ann"), codesOf(returned, holder)]).toEqual([3, []]);
});

test("a restarted holder causes no warning if another has kept the same copy all the time", async () => {
  const { owner, stranger, count } = await world();
  const old = await owner();
  const [restarting] = [await stranger("first"), await stranger("second")];
  await old.drain();
  await restarting.drain();
  const restarted = await stranger("first");
  expect([await count(restarted, "ann"), codesOf(restarted)]).toEqual([3, []]);
});

test.each([
  { disk: "old", jobs: 4, codes: [] },
  { disk: "empty", jobs: 4, codes: ["queue-recovered"] },
])("a stale copy that succeeds a draining owner warns only if that lacks its jobs: %j", async (plan) => {
  const { owner, stranger, service, fill, count, until } = await world();
  const old = await owner();
  const holder = await stranger("mail");
  await old.drain();
  await holder.drain();
  const returned = await service(plan.disk, "ann", one);
  await fill(returned, "ann", 1);
  let finish = () => {};
  returned.peer.onDrain(() => new Promise<void>((resolve) => (finish = resolve)));
  const draining = returned.peer.drain();
  const mail = await service("mail", "ann", one);
  finish();
  await until(draining);
  expect([await count(mail, "ann"), codesOf(returned, mail)]).toEqual([plan.jobs, plan.codes]);
});

test("holders that drain together don't wait for each other, although they know an earlier ending", async () => {
  const { owner, stranger, use, fill, count, network, until } = await world();
  const old = await owner();
  await stranger("first");
  await old.drain();
  const returned = await stranger("old");
  await use(returned, "ann", (queue) => queue.drain());
  await network.advance(1_000);
  await fill(returned, "ann", 2);
  await returned.drain();
  let holders = [];
  for (let round = 0; round < 6; round++) {
    const leaving = network.peers.filter((peer) => !peer.isDraining);
    const next = [await stranger(`a${round}`), await stranger(`b${round}`)];
    const began = network.now;
    await until(Promise.all(leaving.map((peer) => peer.drain())));
    expect([network.now - began < copyStepMs, codesOf(...holders)]).toEqual([true, []]);
    holders = next;
  }
  expect(await count(holders[0], "ann")).toBe(2);
});

test("a stale copy does not replace a later one", async () => {
  const { returned, stranger, use } = await staleCopy((queue) => queue.drain());
  const next = await stranger("next");
  await returned.drain();
  await (await stranger("mail")).drain();
  expect(await use(next, "ann", allJobs)).toEqual([]);
});

test.each(["keeps running", "restarts", "uses the name again"])(
  "a stale copy of an obliterated queue is deleted if the owner %s",
  async (then) => {
    const { returned, stranger, use, network } = await staleCopy((queue) => queue.obliterate());
    expect(returned.disk.folder.queues()).not.toContain("bull:ann");
    const running = then === "restarts" ? await returned.drain().then(() => stranger("old")) : returned;
    if (then === "uses the name again") await use(running, "ann", (queue) => queue.isPaused());
    const mail = await stranger("mail");
    network.crash(running.peer);
    await network.advance(10_000);
    expect(await use(mail, "ann", allJobs)).toEqual([]);
  },
);

test("an obliterated queue is not copied", async () => {
  const { owner, stranger, until } = await world();
  const old = await owner();
  const next = await stranger("next");
  await until(old.queue("ann").obliterate());
  await old.drain();
  expect(next.disk.folder.queues()).toEqual(["bull:own-next"]);
});

test.each(["has no dataDir", "runs a release before 0.9", "cannot store it: the disk is full", "has not answered"])(
  "the drain names the jobs that stay behind if the other factory %s",
  async (why) => {
    const { owner, stranger, start, use, network } = await world();
    const old = await owner();
    await use(old, "finished", (queue) => queue.add("job", 0).then((job) => job.remove()));
    if (why === "has no dataDir") await start({ store: true });
    else if (why.includes("0.9")) {
      const { peer } = await start();
      Requests.of(peer, peer[extensionKey]).set(
        "bull:bob",
        {},
        { stored: "serving", isBullmq: true, isVolunteer: true },
      );
    } else {
      const { folder } = (await stranger("next")).disk;
      const { fileOf } = folder;
      const hang = new Promise(() => {});
      const replace = () => (why.includes("full") ? Promise.reject(new Error("the disk is full")) : hang);
      folder.fileOf = (queue) => ({ ...fileOf(queue), replace });
    }
    await network.advance(1_000);
    await old.drain();
    expect(old.warnings).toEqual([
      expect.objectContaining({
        code: "jobs-left-behind",
        path: "bull:ann",
        message: expect.stringMatching(`"bull:ann" stays behind with its 3 jobs .* ${why}.*HEARSAY_SERVICE`),
      }),
    ]);
  },
);

test("the drain names a dormant copy that a data directory does not take", async () => {
  const { owner, stranger, directory } = await world();
  const old = await owner();
  const holder = await stranger("next");
  await old.drain();
  await directory("new", "reports");
  await holder.drain();
  expect(holder.warnings.map(({ code, path }) => [code, path])).toEqual([["jobs-left-behind", "bull:ann"]]);
});

test("a drain next to clients, or together with all other factories, reports nothing", async () => {
  const { owner, stranger, start, until } = await world();
  const old = await owner();
  await until((await start()).queue("ann").count());
  await old.drain();
  const both = [await stranger("old"), await stranger("mail")];
  await until(Promise.all(both.map(({ peer }) => peer.drain())));
  expect(codesOf(old, ...both)).toEqual([]);
});

test.each(["leader", "follower"])(
  "a %s that drained before the last replica obliterated the queue brings no job back",
  async (role) => {
    const { service, fill, use, count, network } = await world();
    const disks = role === "leader" ? ["old", "next"] : ["next", "old"];
    const both = { [disks[0]!]: await service(disks[0]!, "ann", one) };
    await fill(both[disks[0]!], "ann");
    both[disks[1]!] = await service(disks[1]!, "ann", one);
    const { old, next } = both;
    await old!.drain();
    await network.advance(70_000);
    await use(next, "ann", (queue) => queue.obliterate());
    await network.advance(5_000);
    expect(next!.disk.folder.queues()).toEqual([]);
    await service("old", "ann", one);
    await network.advance(15_000);
    expect(await count(next, "ann")).toBe(0);
  },
);

test.each([
  ["was emptied", (queue) => queue.drain()],
  ["was obliterated", (queue) => queue.obliterate()],
])("a stale copy of a queue that %s is deleted, although all folders were replaced since", async (_how, change) => {
  const { returned, stranger, use } = await staleCopy(change);
  let running = returned;
  for (const disk of "abc") {
    const next = await stranger(disk);
    await running.drain();
    running = next;
  }
  expect(running.disk.folder.queues()).not.toContain("bull:ann");
  const mail = await stranger("mail");
  await running.drain();
  expect(await use(mail, "ann", allJobs)).toEqual([]);
});

test("a copy with a job that the emptied queue never had is not deleted", async () => {
  const { owner, stranger, use } = await world();
  const old = await owner();
  const next = await stranger("next");
  await old.drain();
  await use(next, "ann", (queue) => queue.add("job", "new"));
  const mail = await stranger("mail");
  await next.drain();
  await mail.drain();
  const returned = await stranger("old");
  await use(returned, "ann", (queue) => queue.drain());
  await stranger("other");
  await returned.drain();
  expect(await use(await stranger("mail"), "ann", allJobs)).toContain("new");
});

/** Leaves the queue "ann" with one completed job, or with one in another state. */
async function finishedOwner(all, disk: string, state = "completed") {
  const old = await all.stranger(disk);
  await all.use(old, "ann", (queue) => queue.add("job", 0));
  const { worker, run } = old.worker("ann");
  await run(1, state === "failed" ? "failed" : "completed");
  await all.until(worker.close());
  if (state === "waiting") await all.use(old, "ann", async (queue) => (await queue.getJobs())[0].retry("completed"));
  return old;
}

test.each([
  ["completed", false],
  ["failed", true],
  ["waiting", true],
])("a dormant copy whose only job is %s is passed on: %s", async (state, isPassedOn) => {
  const all = await world();
  const old = await finishedOwner(all, "old", state);
  const holder = await all.stranger("holder");
  await old.drain();
  expect(holder.disk.folder.queues()).toContain("bull:ann");
  const next = await all.stranger("next");
  await holder.drain();
  expect([next.disk.folder.queues().includes("bull:ann"), codesOf(old, holder)]).toEqual([isPassedOn, []]);
});

test.each(["keeps running", "has restarted", "has drained"])(
  "a new factory creates a client's queue if the holder of a copy without jobs %s",
  async (how) => {
    const all = await world();
    const old = await finishedOwner(all, "old");
    const holder = await all.stranger("holder");
    await old.drain();
    if (how === "has restarted") await holder.drain().then(() => all.stranger("holder"));
    await all.stranger("next");
    if (how === "has drained") await holder.drain();
    const client = (await all.start()).queue("ann");
    await all.until(client.add("job", 1));
    expect(await all.until(client.getWaitingCount())).toBe(1);
  },
);

test.each([
  ["only a queue of its own", undefined, ["other"], []],
  ["a queue in common", undefined, ["other", "shared"], ["jobs-left-behind"]],
  ["the same service name", "shop", ["other"], ["jobs-left-behind"]],
])(
  "a drain reports jobs left behind only beside a possible successor: a factory in memory with %s",
  async (_what, name, opened, codes) => {
    const { service, start, fill, until, network } = await world();
    const old = await service("old", "shared", { ...one, service: name });
    await fill(old, "ann");
    const other = await start({ store: true, ...one, service: name });
    for (const queue of opened) await until(other.queue(queue).count());
    await network.advance(3_000);
    await old.drain();
    expect(codesOf(old)).toEqual(codes);
  },
);
