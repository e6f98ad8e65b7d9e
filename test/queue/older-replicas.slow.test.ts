import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { openQueue } from "../../src/queue/index.js";
import { buildRelease, hasRelease, releases } from "../../tools/build/release.js";
import { linkedPeers } from "../support/api/loopback.js";
import { closedAtEnd, tempFolder } from "../support/cleanup.js";

/** A peer of today and one of a release, in one network. */
async function start(library: string) {
  const [peer] = await linkedPeers(1, { maxPauseMs: 60_000 });
  const oldPeer = closedAtEnd(await (await import(library)).createPeer({ peers: [peer.address], maxPauseMs: 60_000 }));
  const old = await import(join(dirname(library), "queue.js"));
  const warnings: string[] = [];
  peer.on("storage", ({ message }) => warnings.push(message));
  oldPeer.on("storage", () => {});
  return {
    warnings,
    open: (options) => openQueue(peer, "mail", options),
    openOld: (options) => old.openQueue(oldPeer, "mail", options),
  };
}

describe.runIf(hasRelease(releases["0.5"]))("with a process of release 0.5", () => {
  let library: string;
  beforeAll(async () => {
    library = await buildRelease(releases["0.5"], tempFolder());
  });

  test.each(["leads", "follows"])(
    "while its replica %s, new features are refused, and work once it has left",
    async (role) => {
      const { open, openOld } = await start(library);
      const options = { store: true, copies: 1 };
      const first = await (role === "leads" ? openOld : open)(options);
      await first.add("plain");
      const second = await (role === "leads" ? open : openOld)(options);
      const [old, queue] = role === "leads" ? [first, second] : [second, first];
      await expect.poll(async () => (await queue.status()).replicas.length).toBe(2);
      const calls = [
        () => queue.add("keyed", { key: "k" }),
        () => queue.configure({ concurrency: 1 }),
        () => queue.schedule("s", "", { everyMs: 3_600_000 }),
      ];
      for (const call of calls) await expect(call()).rejects.toThrow(/runs release 0.5.*upgrade all replicas/);
      await queue.add("plain");
      await old.close();
      await expect.poll(async () => (await queue.status()).replicas.length).toBe(1);
      for (const call of calls) await call();
      expect(await queue.counts()).toMatchObject({ waiting: 3, delayed: 1 });
    },
  );

  test("its worker runs changed jobs, its replica is reported, and it leaves a newer file alone", async () => {
    const { open, openOld, warnings } = await start(library);
    const file = join(tempFolder(), "mail.queue");
    const queue = await open({ file, copies: 1 });
    await queue.add("old", { key: "k", attempts: 1 });
    await queue.update("k", { payload: "new", priority: 3 });
    const old = await openOld({ store: true, copies: 1 });
    old.work((job) => Promise.reject(new Error(job.text())));
    await expect.poll(async () => (await old.failed().next()).value?.error).toBe("new");
    await expect.poll(() => warnings.join()).toMatch(/cannot be replicated.*release 0.5/);
    await old.close();
    await queue.close();
    const content = readFileSync(file);
    await expect(openOld({ file })).rejects.toThrow("it has format 2");
    expect(readFileSync(file)).toEqual(content);
  });
});

describe.runIf(hasRelease(releases["0.6"]))("with a process of release 0.6", () => {
  let library: string;
  beforeAll(async () => {
    library = await buildRelease(releases["0.6"], tempFolder());
  });

  test("its build loads outside of this project, as the soak needs it to", () => {
    expect(() => execFileSync(process.execPath, [join(dirname(library), "queue.js")])).not.toThrow();
  });

  test.each(["an upgrade", "a rollback"])("%s keeps keys, settings and schedules, and its file opens", async (way) => {
    const { open, openOld, warnings } = await start(library);
    const [openBefore, openAfter] = way === "an upgrade" ? [openOld, open] : [open, openOld];
    const options = { file: join(tempFolder(), "mail.queue"), copies: 1 };
    const before = await openBefore(options);
    await before.add("first", { key: "k" });
    const after = await openAfter({ store: true, copies: 1 });
    await expect.poll(async () => (await after.status()).replicas.length).toBe(2);
    await after.update("k", { payload: "changed" });
    await after.configure({ concurrency: 1 });
    await after.schedule("s", "", { everyMs: 3_600_000 });
    const expectWhole = async (queue) =>
      expect([(await queue.get("k")).text(), await queue.settings(), await queue.schedules()]).toMatchObject([
        "changed",
        { concurrency: 1 },
        [{ name: "s", everyMs: 3_600_000 }],
      ]);
    await before.close();
    await expectWhole(after);
    const elsewhere = await start(library);
    await expectWhole(await (way === "an upgrade" ? elsewhere.open : elsewhere.openOld)(options));
    expect([...warnings, ...elsewhere.warnings]).toEqual([]);
  });
});
