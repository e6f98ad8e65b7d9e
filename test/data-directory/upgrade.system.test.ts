/** Processes of an earlier release and of this one in one data directory. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { beforeAll, describe, expect, test, vi } from "vitest";
import * as today from "../../src/index.js";
import { buildRelease, hasRelease, releasesSince } from "../../tools/build/release.js";
import { atEnd, closedAtEnd, tempFolder } from "../support/cleanup.js";
import { until } from "../support/patience.js";
import { Application, memberProgram } from "./application.js";

const earlier = releasesSince("0.7");

describe.runIf(process.env.CI || earlier.every(hasRelease)).each(earlier)("with release $version", (release) => {
  const libraries = { old: today, new: today };
  const programs = { old: "", new: memberProgram };
  const orders = [
    ["old", "new"],
    ["new", "old"],
  ] as const;

  beforeAll(async () => {
    const library = await buildRelease(release, tempFolder());
    libraries.old = await import(pathToFileURL(library).href);
    programs.old = join(dirname(library), "member.mjs");
    const code = readFileSync(memberProgram, "utf8");
    writeFileSync(programs.old, code.replace('"hearsay"', '"./index.js"').replace('"hearsay/queue"', '"./queue.js"'));
  });

  const sharesQueues = releasesSince("0.9").includes(release);

  test.skipIf(sharesQueues)(
    "a new worker names the upgrade path, and runs the jobs once the old API has gone",
    async () => {
      const app = new Application();
      const api = app.start({ program: programs.old, adds: true });
      await api.goesOn("added");
      const worker = app.start({ works: true });
      await until(() => app.troubles().some((line) => line.includes("runs a release before 0.9")), "the refusal");
      await api.kill();
      await worker.goesOn("ran");
      await app.expectAllRun();
    },
  );

  test.runIf(sharesQueues).each(orders)(
    "the %s API shares its queue with the %s worker, and each takes over",
    async (first, second) => {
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
    },
  );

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
