/** Processes of the last release and of this one in one data directory. */
import { readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { beforeAll, describe, expect, test, vi } from "vitest";
import { listQueues, openQueue } from "../../src/durable/queue/index.ts";
import * as today from "../../src/index.ts";
import { buildRelease, hasRelease, lastRelease } from "../../tools/build/release.ts";
import { listed } from "../durable/queue/support/world.ts";
import { atEnd, closedAtEnd, tempFolder } from "../support/cleanup.ts";
import { until } from "../support/patience.ts";
import { Application, memberProgram } from "./application.ts";

describe.runIf(process.env.CI || hasRelease(lastRelease))(`with release ${lastRelease.version}`, () => {
  const libraries = { old: today, new: today };
  const programs = { old: "", new: memberProgram };
  const orders = [
    ["old", "new"],
    ["new", "old"],
  ] as const;

  beforeAll(async () => {
    const library = await buildRelease(lastRelease, tempFolder());
    libraries.old = await import(pathToFileURL(library).href);
    programs.old = join(dirname(library), "member.mjs");
    const code = readFileSync(memberProgram, "utf8");
    writeFileSync(programs.old, code.replace('"hearsay"', '"./index.js"').replace('"hearsay/queue"', '"./queue.js"'));
  });

  test("two processes under load lose no job through a stalled update, its rollback and an upgrade", async () => {
    const app = new Application();
    const load = { adds: true, works: true, parks: true };
    const start = (program: string) => app.start({ ...load, program });
    const running = [start(programs.old), start(programs.old)];
    const works = () => Promise.all(running.map((member) => member.goesOn("added")));
    await works();
    await running.shift()!.stop();
    const early = app.start({ works: true });
    await until(() => app.troubles().length > 0, "the new process says that it waits");
    await works();
    await early.stop();
    running.push(start(programs.old));
    await works();
    expect(app.lines("ran").map(({ name }) => name)).not.toContain(early.name);

    for (const member of running.splice(0)) await member.stop();
    running.push(start(programs.new), start(programs.new));
    await works();
    await app.expectAllRun();
    for (const member of running) await member.stop();
    const mail = await openQueue(closedAtEnd(await today.createPeer({ dataDir: app.dataDir })), "mail");
    expect(await mail.counts()).toMatchObject({ delayed: 5, failed: 0 });
    expect(app.troubles()).toEqual([expect.stringContaining("stays as it is, because an earlier release")]);
  });

  test("a new worker runs the jobs of an old API once that is killed", async () => {
    const app = new Application();
    const api = app.start({ program: programs.old, adds: true });
    await api.goesOn("added");
    const worker = app.start({ works: true });
    await until(() => app.troubles().length > 0, "the worker says that it waits");
    await api.goesOn("added");
    expect([app.holder(), app.lines("ran")]).toEqual([await api.started(), []]);
    await api.kill();
    await app.expectAllRun();
    expect(app.holder()).toBe(await worker.started());
  });

  /** Lets the release store one job in each queue, whose payload is the queue's name. */
  async function storedByRelease(...names: string[]): Promise<string> {
    const dataDir = tempFolder();
    const peer = await libraries.old.createPeer({ dataDir });
    const old = await import(pathToFileURL(join(dirname(programs.old), "queue.js")).href);
    for (const name of names) await (await old.openQueue(peer, name)).add(name);
    await peer.drain();
    return dataDir;
  }

  test("files open under both names that release 0.6 gave them, and under a name that is cut short", async () => {
    const names = ["bull:Mail", "bull:sms", `bull:${"Ü".repeat(90)}`];
    const dataDir = await storedByRelease(...names);
    renameSync(join(dataDir, "bull%3a%4dail.queue"), join(dataDir, "bull%3AMail.queue"));
    const peer = closedAtEnd(await today.createPeer({ dataDir }));
    expect((await listQueues(peer)).map(({ name }) => name)).toEqual(names);
    for (const name of names) expect(await listed(await openQueue(peer, name), "waiting")).toEqual([name]);
  });

  test("of two files of one queue, the one that the release has used is imported, and the other is kept", async () => {
    const dataDir = await storedByRelease("bull:mail");
    writeFileSync(join(dataDir, "bull%3Amail.queue"), "older");
    const mail = await openQueue(closedAtEnd(await today.createPeer({ dataDir })), "bull:mail");
    expect(await listed(mail, "waiting")).toEqual(["bull:mail"]);
    expect(readFileSync(join(dataDir, "hearsay.old", "bull%3Amail.queue"), "utf8")).toBe("older");
  });

  test.each(orders)(
    "the %s service is found by the %s script at its start, also after an hour",
    async (first, second) => {
      const dataDir = tempFolder();
      const service = closedAtEnd(await libraries[first].createPeer({ dataDir }));
      const received: string[] = [];
      service.listen("prices", (message) => void received.push(message.text()));
      const sockets = () => readdirSync(join(dataDir, "processes")).filter((file) => file.endsWith(".sock"));
      const before = sockets();
      const { now } = Date;
      const clock = vi.spyOn(Date, "now").mockImplementation(() => now() + 3_600_000);
      atEnd(() => clock.mockRestore());
      const script = closedAtEnd(await libraries[second].createPeer({ dataDir, joinTimeoutMs: 60_000 }));
      expect(sockets()).toEqual(expect.arrayContaining(before));
      expect(await script.publish("prices", "changed")).toMatchObject({ neighbors: 1 });
      await until(() => received.includes("changed"), "the message");
    },
  );
});
