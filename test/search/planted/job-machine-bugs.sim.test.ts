/** The fuzzer of the state machine of queues must notice the loss of each rule. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { bundle } from "../../../tools/checker/bundle.ts";
import { jobMachineBugs } from "../../../tools/checker/job-machine/bugs.ts";
import { fuzz } from "../../../tools/checker/job-machine/fuzz.ts";
import { tempFolder } from "../../support/cleanup.ts";

test.each(Object.entries(jobMachineBugs))("the fuzzer finds the planted bug %s", async (_name, bug) => {
  const script = join(tempFolder(), "fuzz.mjs");
  await bundle("tools/checker/job-machine/fuzz.ts", script, bug.edits);
  const planted = await import(pathToFileURL(script).href);
  await expect(planted.fuzz(bug.foundBy, bug.hasGroups)).rejects.toThrow(bug.reports);
});

test.each([...new Set(Object.values(jobMachineBugs).map(({ foundBy }) => foundBy))])(
  "without a planted bug, the fuzzer passes for seed %i",
  (randomSeed) => fuzz(randomSeed).then(() => fuzz(randomSeed, true)),
);
