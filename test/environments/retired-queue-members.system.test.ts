import { readFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { buildRelease, hasRelease, releases } from "../../tools/build/release.js";
import { expectPlainCalls, start } from "../queue/two-releases.js";
import { tempFolder } from "../support/cleanup.js";

const upgradePath = /to 0.8, one release at a time, or stop them all and start the new release on the same files/;

for (const release of [releases["0.5"], releases["0.6"]]) {
  describe.runIf(hasRelease(release))(`with a retired process of release ${release.version}`, () => {
    let library: string;
    beforeAll(async () => {
      library = await buildRelease(release, tempFolder());
    });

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

    test("a producer and its leader both learn the upgrade path", async () => {
      const { open, openOld, warnings } = await start(library);
      const queue = await open({ store: true, copies: 1 });
      await expectRefused(await openOld({}));
      await expect.poll(() => warnings).toMatchObject([refusal]);
      await expectPlainCalls(queue);
    });

    test("a worker gets no job, and the queue works without it", async () => {
      const { open, openOld, oldPeer, warnings } = await start(library);
      const [runs, troubles] = [[], []];
      const hasTroubleEvents = release.version === "0.6";
      if (hasTroubleEvents) oldPeer.on("queue-trouble", ({ message }) => troubles.push(message));
      (await openOld({})).work((job) => void runs.push(job.id));
      const queue = await open({ store: true, copies: 1 });
      await expect.poll(() => warnings).toMatchObject([refusal]);
      await expectPlainCalls(queue);
      if (hasTroubleEvents) await expect.poll(() => troubles.join()).toMatch(upgradePath);
      expect(runs).toEqual([]);
    });

    test("a replica does not count as a copy", async () => {
      const { open, openOld } = await start(library);
      const queue = await open({ store: true, copies: 2 });
      await queue.status();
      await openOld({ store: true, copies: 2 });
      await expectRefused(queue);
      expect(await queue.status()).toMatchObject({ missingCopies: 1, counts: { waiting: 0 } });
    });

    test("a failed handover leaves the jobs in the old file, which then opens only in this release", async () => {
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
      await queue.close();
      const content = readFileSync(options.file);
      await expect(later.openOld(options)).rejects.toThrow("it has format");
      expect(readFileSync(options.file)).toEqual(content);
    });
  });
}

describe.runIf(hasRelease(releases["0.7"]))("with a replica of release 0.7", () => {
  let library: string;
  beforeAll(async () => {
    library = await buildRelease(releases["0.7"], tempFolder());
  });

  const refusal = {
    code: "release-too-old",
    message: expect.stringMatching(`runs release 0.7.*${upgradePath.source}`),
  };

  test.each(["leads", "follows"])("one that %s is refused, and both processes use the leader's jobs", async (role) => {
    const { open, openOld, warnings } = await start(library);
    const options = { store: true, copies: 1 };
    const first = await (role === "leads" ? openOld : open)(options);
    await first.add("plain");
    const second = await (role === "leads" ? open : openOld)(options);
    await expect.poll(() => warnings).toMatchObject([refusal]);
    await second.add("plain");
    for (const queue of [first, second]) expect(await queue.counts()).toMatchObject({ waiting: 2 });
    expect((await first.status()).replicas.map(({ isSynced }) => isSynced)).toEqual([true, false]);
  });

  test("it does not count as a copy, and a call that needs one names the upgrade path", async () => {
    const { open, openOld } = await start(library);
    const queue = await open({ store: true, copies: 2 });
    await queue.status();
    await openOld({ store: true, copies: 2 });
    await expect.poll(() => queue.add("refused", { waitMs: 250 }).catch((error) => error.message)).toMatch(upgradePath);
    expect(await queue.status()).toMatchObject({ missingCopies: 1, counts: { waiting: 0 } });
  });

  test("the voters stay, and its process runs jobs", async () => {
    const { open, openOld, warnings } = await start(library);
    const options = { store: true, copies: 1 };
    const queue = await open(options);
    await queue.add("first");
    const { voters } = (await queue.status()).voting;
    const old = await openOld(options);
    await expect.poll(() => warnings).toMatchObject([refusal]);
    const runs = [];
    old.work((job) => void runs.push(job.text()));
    await expect.poll(() => runs).toEqual(["first"]);
    expect((await queue.status()).voting.voters).toEqual(voters);
  });

  test("a failed handover leaves the jobs in the old file", async () => {
    const { open, openOld, peer, oldPeer, warnings } = await start(library);
    const options = { file: join(tempFolder(), "mail.queue"), copies: 1 };
    const id = await (await openOld(options)).add("kept");
    await open({ file: join(tempFolder(), "mail.queue"), copies: 1 });
    await expect.poll(() => warnings).toMatchObject([refusal]);
    await expect(oldPeer.drain({ timeoutMs: 500 })).rejects.toMatchObject({ code: "timeout" });
    await peer.close();
    const queue = await (await start(library)).open(options);
    expect((await queue.get(id)).text()).toBe("kept");
  });
});
