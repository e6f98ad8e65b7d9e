/** `npm run checker -- --compare`, with real releases. `verdict.test.ts` has the statistics. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { hasRelease, releases } from "../../../tools/build/release.js";
import type { Plan } from "../../../tools/checker/common/plan.js";
import { tempFolder } from "../../support/cleanup.js";
import { eventsOfChecker, runChecker } from "./run-checker.js";

const deployment = { randomSeed: 1, latencyMaxMs: 1, seeds: 0, contacts: 1 };

function fileOf(plan: Plan): string {
  const file = join(tempFolder(), "plan.json");
  writeFileSync(file, JSON.stringify(plan));
  return file;
}

describe.runIf(process.env.CI || hasRelease(releases["0.5"]))("a comparison", () => {
  test("counts harm in both releases even if a partition excuses it, and writes both histories", async () => {
    const plan = fileOf({
      ...deployment,
      slots: [{ concurrency: 1 }, { concurrency: 0 }, { concurrency: 0 }],
      steps: [
        { atMs: 5_000, slot: 2, do: "partition", others: [0, 1], forMs: 20_000 },
        { atMs: 5_100, slot: 0, do: "calls", stages: [[{ kind: "send", to: 2, times: 3 }]] },
        { atMs: 20_000, slot: 0, do: "calls", stages: [[{ kind: "live", times: 4 }]] },
      ],
    });
    const trace = join(tempFolder(), "history");
    const { code, events, stderr } = await eventsOfChecker("--compare", "0.6", "--plan", plan, "--trace", trace);
    expect([code, events], stderr).toMatchObject([0, [{ event: "comparison", base: releases["0.6"].commit }]]);
    const both = (count: number) => ({ base: count, changed: count });
    expect(events[0].measures).toMatchObject({ failedCalls: both(3), lostMessages: both(4), falseDeaths: both(2) });
    for (const file of [trace, `${trace}.base`]) expect(readFileSync(file, "utf8")).toContain('"event":"gap"');
  });

  test("with release 0.5 runs the queue plans that it supports, and counts the skipped ones", async () => {
    const { code, stdout, stderr } = await runChecker("--compare", "0.5", "--workload", "queues", "--runs", "2");
    expect(stdout, stderr).toContain("left out, because they need what 0.5 lacks: 1 plans\n1 plans compared with 0.5");
    expect(code).toBe(0);
  });

  describe("with release 0.5, of a subscriber on a slow link during an export that it doesn't read,", () => {
    const round = [
      [{ kind: "publish", topic: "rows", bytes: 1_000_000 }],
      [{ kind: "publish", topic: "invalidations" }],
    ] as const;
    const plan: Plan = {
      ...deployment,
      bytesPerS: 125_000_000,
      retainedMaxBytes: 16_777_216,
      slots: [{ concurrency: 1 }, { concurrency: 0 }, { concurrency: 0, topic: "invalidations", bytesPerS: 5_000_000 }],
      steps: [{ atMs: 5_000, slot: 0, do: "calls", stages: Array.from({ length: 50 }, () => round).flat() }],
    };

    test("shows the lost invalidations without backpressure", { timeout: 600_000 }, async () => {
      const words = ["--compare", "0.5", "--plan", fileOf(plan), "--plant", "unread-topics"];
      const { code, events, stderr } = await eventsOfChecker(...words);
      const { worse, measures } = events.at(-1);
      expect([code, worse], stderr).toEqual([1, ["gaps", "lostMessages"]]);
      expect(measures.lostMessages.changed).toBeGreaterThan(5);
      expect(measures.lostMessages.worst).toMatchObject([
        { base: 0, repeats: 10, replay: `npm run checker -- ${words.join(" ")} --runs 1 --random-seed 1` },
      ]);
    });

    test("shows no loss in the working tree", async () => {
      const { code, events, stderr } = await eventsOfChecker("--compare", "0.5", "--plan", fileOf(plan));
      const measures = { lostMessages: { changed: 0 }, gaps: { changed: 0 } };
      expect([code, events], stderr).toMatchObject([0, [{ compared: 1, worse: [], measures }]]);
    });
  });

  test.each([
    ["neither a commit of this clone nor a release", ["no-such-commit"]],
    ["0.4 is too old", ["0.4"]],
    ["0.5 lacks features", ["0.5", "--workload", "queues", "--runs", "1", "--random-seed", "2"]],
    ["cannot read the plan", ["0.5", "--plan", "package.json"]],
  ])("that is impossible exits with 2: %s", async (text, words) => {
    expect(await runChecker("--compare", ...words)).toEqual({
      code: 2,
      stdout: "",
      stderr: expect.stringContaining(text),
    });
  });
});
