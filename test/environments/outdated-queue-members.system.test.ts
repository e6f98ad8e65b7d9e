import { readFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { buildRelease, hasRelease, releases } from "../../tools/build/release.js";
import { expectPlainCalls, start } from "../queue/support/two-releases.js";
import { tempFolder } from "../support/cleanup.js";

const upgradePath = /before 0.9.*stop all of the queue's processes, and start the new release on the same files/;

for (const release of [releases["0.5"], releases["0.6"], releases["0.7"], releases["0.8"]]) {
  describe.runIf(hasRelease(release))(`with an outdated process of release ${release.version}`, () => {
    let library: string;
    beforeAll(async () => {
      library = await buildRelease(release, tempFolder());
    });

    /** These have today's formats of requests and files. */
    const hasTodaysFormats = ["0.7", "0.8"].includes(release.version);
    const refusal = { code: "release-too-old", message: expect.stringMatching(upgradePath) };
    /** A call has the reason only if the refusal arrives before its timeout, so it is repeated until then. */
    const expectRefused = (queue) =>
      expect.poll(() => queue.add("refused", { waitMs: 250 }).catch((error) => error.message)).toMatch(upgradePath);

    test.each(["leads", "follows"])("a replica that %s is refused, and the queue does not split", async (role) => {
      const { open, openOld, warnings } = await start(library);
      const options = { store: true, copies: 1 };
      const first = await (role === "leads" ? openOld : open)(options);
      await first.add("plain");
      const second = await (role === "leads" ? open : openOld)(options);
      await expect.poll(() => warnings).toMatchObject([refusal]);
      await expectRefused(second);
      await first.add("plain");
      expect(await first.counts()).toMatchObject({ waiting: 2 });
    });

    test.runIf(hasTodaysFormats)("a producer, which announces no release, can still add jobs", async () => {
      const { open, openOld } = await start(library);
      const queue = await open({ store: true, copies: 1 });
      const id = await (await openOld({})).add("plain");
      expect((await queue.get(id)).text()).toBe("plain");
    });

    test.skipIf(hasTodaysFormats)("a producer and its leader both learn the upgrade path", async () => {
      const { open, openOld, warnings } = await start(library);
      const queue = await open({ store: true, copies: 1 });
      await expectRefused(await openOld({}));
      await expect.poll(() => warnings).toMatchObject([refusal]);
      await expectPlainCalls(queue);
    });

    test("a worker gets no job, and the queue works without it", async () => {
      const { open, openOld, warnings } = await start(library);
      const runs = [];
      (await openOld({})).work((job) => void runs.push(job.id));
      const queue = await open({ store: true, copies: 1 });
      await expect.poll(() => warnings).toMatchObject([refusal]);
      await expectPlainCalls(queue);
      expect(runs).toEqual([]);
    });

    test("a worker of this release runs no job of an outdated leader, which keeps them", async () => {
      const { open, openOld, warnings } = await start(library);
      const old = await openOld({ store: true, copies: 1 });
      const runs = [];
      const queue = await open({});
      queue.work((job) => void runs.push(job.id));
      await old.add("plain");
      await expectRefused(queue);
      expect([runs, warnings]).toMatchObject([[], [refusal]]);
      expect(await old.counts()).toMatchObject({ waiting: 1 });
    });

    test("a replica does not count as a copy", async () => {
      const { open, openOld } = await start(library);
      const queue = await open({ store: true, copies: 2 });
      await queue.status();
      await openOld({ store: true, copies: 2 });
      await expectRefused(queue);
      expect(await queue.status()).toMatchObject({ missingCopies: 1, counts: { waiting: 0 } });
    });

    test("a failed handover leaves the jobs in the old file, which then opens in this release", async () => {
      const { open, openOld, peer, oldPeer, warnings } = await start(library);
      const options = { file: join(tempFolder(), "mail.queue"), copies: 1 };
      const old = await openOld(options);
      const id = await old.add("kept");
      await open({ file: join(tempFolder(), "mail.queue"), copies: 1 });
      await expect.poll(() => warnings).toMatchObject([refusal]);
      await expect.poll(async () => (await old.status()).replicas.length).toBe(2);
      await expect(oldPeer.drain({ timeoutMs: 500 })).rejects.toMatchObject({ code: "timeout" });
      await peer.close();
      const later = await start(library);
      const queue = await later.open(options);
      expect((await queue.get(id)).text()).toBe("kept");
      if (hasTodaysFormats) return;
      await queue.close();
      const content = readFileSync(options.file);
      await expect(later.openOld(options)).rejects.toThrow("it has format");
      expect(readFileSync(options.file)).toEqual(content);
    });
  });
}
