import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { activityAtLeader, listRange } from "../../../src/observe/queue-pages.js";
import { Transfer } from "../../../src/queue/client/transfer.js";
import { openQueue } from "../../../src/queue/index.js";
import { buildRelease, compatibleReleases, hasRelease, releases } from "../../../tools/build/release.js";
import { linkedPeers } from "../../support/api/loopback.js";
import { closedAtEnd, tempFolder } from "../../support/cleanup.js";

/** A peer of today and one of a release, in one network. */
async function start(library: string) {
  const [peer] = await linkedPeers(1, { maxPauseMs: 60_000 });
  const oldPeer = closedAtEnd(await (await import(library)).createPeer({ peers: [peer.address], maxPauseMs: 60_000 }));
  const old = await import(join(dirname(library), "queue.js"));
  const warnings: string[] = [];
  peer.on("storage", ({ message }) => warnings.push(message));
  oldPeer.on("storage", () => {});
  for (const one of [peer, oldPeer]) one.on("handler-error", () => {});
  return {
    peer,
    warnings,
    open: (options) => openQueue(peer, "mail", options),
    openOld: (options) => old.openQueue(oldPeer, "mail", options),
  };
}

/** The calls that release 0.5 has, with a worker of the same process. */
async function expectPlainCalls(queue) {
  await queue.pause();
  const id = await queue.add("bad", { attempts: 1, dedupeKey: "d" });
  expect(await queue.add("duplicate", { dedupeKey: "d" })).toBe(id);
  const runs = [];
  queue.work((job) => Promise.reject(new Error(`run ${runs.push(job.text())}`)));
  await queue.resume();
  const error = async () => (await queue.failed().next()).value?.error;
  await expect.poll(error).toBe("run 1");
  expect(await queue.retry(id)).toBe(true);
  await expect.poll(error).toBe("run 2");
  expect([await queue.remove(id), await queue.remove(id), await queue.retry(id)]).toEqual([true, false, false]);
  expect(await queue.counts()).toEqual({ waiting: 0, delayed: 0, running: 0, failed: 0 });
}

describe.runIf(hasRelease(releases["0.5"]))("with a process of release 0.5", () => {
  let library: string;
  beforeAll(async () => {
    library = await buildRelease(releases["0.5"], tempFolder());
  });

  test.each(["leads", "follows"])("a replica of 0.5 that %s is refused with the upgrade path", async (role) => {
    const { open, openOld, warnings } = await start(library);
    const options = { store: true, copies: 1 };
    const first = await (role === "leads" ? openOld : open)(options);
    await first.add("plain");
    await (role === "leads" ? open : openOld)(options);
    await expect.poll(() => warnings.join()).toMatch(/runs release 0.5: upgrade all replicas to 0.6 first/);
    await first.add("plain");
    expect(await first.counts()).toMatchObject({ waiting: 2 });
  });

  test("a leader of 0.5 takes plain calls, and newer calls are refused with the reason", async () => {
    const { open, openOld, peer } = await start(library);
    await openOld({ store: true, copies: 1 });
    const queue = await open({});
    const calls = [
      () => queue.add("keyed", { key: "k" }),
      () => queue.configure({ concurrency: 1 }),
      () => queue.schedule("s", "", { everyMs: 3_600_000 }),
      async () => (await Transfer.begin(peer, "mail", 30_000)).read().next(),
    ];
    for (const call of calls) await expect(call()).rejects.toThrow(/runs release 0.5.*upgrade all replicas/);
    await expectPlainCalls(queue);
    expect((await queue.status()).format).toBe(1);
  });

  test("a producer and a worker of 0.5 use today's leader", async () => {
    const { open, openOld } = await start(library);
    await open({ store: true, copies: 1 });
    await expectPlainCalls(await openOld({}));
  });

  test("a worker of 0.5 runs updated jobs, and a replica of 0.5 leaves a newer file unchanged", async () => {
    const { open, openOld } = await start(library);
    const file = join(tempFolder(), "mail.queue");
    const queue = await open({ file, copies: 1 });
    await queue.add("old", { key: "k", attempts: 1 });
    await queue.update("k", { payload: "new", priority: 3 });
    const old = await openOld({});
    old.work((job) => Promise.reject(new Error(job.text())));
    await expect.poll(async () => (await old.failed().next()).value?.error).toBe("new");
    await old.close();
    await queue.close();
    const content = readFileSync(file);
    await expect(openOld({ file })).rejects.toThrow("it has format 3");
    expect(readFileSync(file)).toEqual(content);
  });
});

test.runIf(hasRelease(releases["0.6"]))(
  "list, promote and runSchedule work under a leader of 0.6, which stores no stack",
  async () => {
    const { open, openOld, peer } = await start(await buildRelease(releases["0.6"], tempFolder()));
    await openOld({ store: true, copies: 1 });
    const queue = await open({});
    await queue.schedule("daily", "extra", { everyMs: 86_400_000 });
    await queue.runSchedule("daily");
    await queue.add("later", { key: "k", delayMs: 3_600_000, attempts: 1 });
    expect(await queue.promote("k")).toBe(true);
    const texts = [];
    for await (const job of listRange(peer, queue, "waiting", { offset: 0, limit: 5, isReversed: true }))
      texts.push(job.text());
    for await (const job of listRange(peer, queue, "waiting", { offset: 1, limit: 1, isReversed: false }))
      texts.push(job.text());
    expect(texts).toEqual(["extra", "later", "extra"]);
    await expect(activityAtLeader(peer, queue, {})).rejects.toThrow("upgrade all replicas");
    queue.work(() => Promise.reject(new Error("down")));
    await expect.poll(() => queue.get("k")).toMatchObject({ state: "failed", error: "down", stack: undefined });
  },
);

for (const release of compatibleReleases.slice(compatibleReleases.indexOf(releases["0.6"]))) {
  describe.runIf(hasRelease(release))(`with a process of release ${release.version}`, () => {
    let library: string;
    beforeAll(async () => {
      library = await buildRelease(release, tempFolder());
    });

    test("its build loads outside of this project, which the soak test needs", () => {
      expect(() => execFileSync(process.execPath, [join(dirname(library), "queue.js")])).not.toThrow();
    });

    test.each(["leads", "calls"])("all calls work between the releases if the older one %s", async (role) => {
      const { open, openOld } = await start(library);
      const [openLeader, openCaller] = role === "leads" ? [openOld, open] : [open, openOld];
      await openLeader({ store: true, copies: 1 });
      const queue = await openCaller({});
      await queue.configure({ keepCompleted: { count: 1 } });
      const attempts = [];
      const stop = queue.work((job) => (attempts.push(job.attempt) === 1 ? job.postpone(50) : "sent"));
      const id = await queue.add("mail", { key: "k" });
      await expect.poll(async () => (await queue.get("k")).result).toBe("sent");
      expect([attempts, await queue.add("again", { key: "k" }), await queue.purge("completed")]).toEqual([
        [1, 1],
        id,
        1,
      ]);
      stop();
      await expectPlainCalls(queue);
    });

    test.each(["an upgrade", "a rollback"])("%s keeps keys, delays, settings and schedules", async (way) => {
      const { open, openOld, warnings } = await start(library);
      const [openBefore, openAfter] = way === "an upgrade" ? [openOld, open] : [open, openOld];
      const options = { file: join(tempFolder(), "mail.queue"), copies: 1 };
      const before = await openBefore(options);
      await before.add("first", { key: "k", delayMs: 3_600_000 });
      const newFile = join(tempFolder(), "mail.queue");
      const after = await openAfter({ file: newFile, copies: 1 });
      await expect.poll(async () => (await after.status()).replicas.length).toBe(2);
      expect((await (way === "an upgrade" ? after : before).status()).format).toBe(release.version === "0.6" ? 2 : 3);
      await after.update("k", { payload: "changed" });
      await after.configure({ concurrency: 1 });
      await after.schedule("s", "", { everyMs: 3_600_000 });
      const expectWhole = async (queue) =>
        expect([
          (await queue.get("k")).text(),
          (await queue.get("k")).state,
          await queue.settings(),
          await queue.schedules(),
        ]).toMatchObject(["changed", "delayed", { concurrency: 1 }, [{ name: "s", everyMs: 3_600_000 }]]);
      await before.close();
      await expectWhole(after);
      await after.close();
      const elsewhere = await start(library);
      await expectWhole(
        await (way === "an upgrade" ? elsewhere.open : elsewhere.openOld)({ file: newFile, copies: 1 }),
      );
      expect([...warnings, ...elsewhere.warnings]).toEqual([]);
    });
  });
}
