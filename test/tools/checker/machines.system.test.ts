/** The workload `machines` with a real release. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { hasRelease, lastRelease } from "../../../tools/build/release.ts";
import { drawMachinePlan } from "../../../tools/checker/machines/draw-plan.ts";
import { tempFolder } from "../../support/cleanup.ts";
import { eventsOfChecker } from "./run-checker.ts";

test.runIf(process.env.CI || hasRelease(lastRelease))(
  "an upgrade from the last release, and a rollback from a list of two voters, keep all guarantees",
  async () => {
    const evict = { do: "evict", role: "leader", gapMs: 50, third: "drain", rounds: 1, keepsDisk: false, aim: "drain" };
    const file = join(tempFolder(), "plan.json");
    writeFileSync(file, JSON.stringify({ ...drawMachinePlan(0), operations: [evict] }));
    const { code, events, stderr } = await eventsOfChecker("--upgrade-from", lastRelease.version, "--plan", file);
    const summary = { event: "summary", failed: 0, shortLists: { oneVoter: 1, twoVoters: 1 } };
    expect([code, events], stderr).toMatchObject([0, [summary]]);
  },
);
