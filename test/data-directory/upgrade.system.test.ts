/** Processes of the last release and of this one in one data directory. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { beforeAll, describe, expect, test, vi } from "vitest";
import { openQueue } from "../../src/durable/queue/index.ts";
import * as today from "../../src/index.ts";
import { buildRelease, hasRelease, lastRelease } from "../../tools/build/release.ts";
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

  test("two processes are upgraded and rolled back one at a time under load, and lose no job", async () => {
    const app = new Application();
    const load = { adds: true, works: true, parks: true };
    const running = [app.start({ ...load, program: programs.old }), app.start({ ...load, program: programs.old })];
    const works = () => Promise.all(running.map((member) => member.goesOn("added")));
    await works();
    for (const program of [programs.new, programs.new, programs.old, programs.old]) {
      await running.shift()!.stop();
      running.push(app.start({ ...load, program }));
      await works();
    }
    await app.expectAllRun();
    for (const member of running) await member.stop();
    const mail = await openQueue(closedAtEnd(await today.createPeer({ dataDir: app.dataDir })), "mail");
    expect(await mail.counts()).toMatchObject({ delayed: 6, failed: 0 });
    expect(app.troubles()).toEqual([]);
  });

  test.each(orders)("the %s API shares its queue with the %s worker, and each takes over", async (first, second) => {
    const app = new Application();
    const api = app.start({ program: programs[first], adds: true });
    await api.goesOn("added");
    const worker = app.start({ program: programs[second], works: true });
    await worker.goesOn("ran");
    expect(app.holder()).toBe(await api.started());
    await api.kill();
    const workerId = await worker.started();
    await until(() => app.holder() === workerId, "the takeover");
    const next = app.start({ program: programs[first], adds: true, works: true });
    await next.goesOn("added");
    await worker.kill();
    await next.goesOn("ran");
    await app.expectAllRun();
    expect(app.troubles().filter((line) => !line.includes("ends with an incomplete write"))).toEqual([]);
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
