/** The random walk over the consensus must notice the loss of each safety rule. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { bundle } from "../../../tools/checker/bundle.ts";
import { walk } from "../../../tools/checker/consensus/walk.ts";
import { consensusBugs } from "../../../tools/checker/voter-rule-bugs.ts";
import { tempFolder } from "../../support/cleanup.ts";

test.each(Object.entries(consensusBugs))("the walk finds the planted bug %s", async (_name, { foundBy, edits }) => {
  const script = join(tempFolder(), "walk.mjs");
  await bundle("tools/checker/consensus/walk.ts", script, edits);
  const planted = await import(pathToFileURL(script).href);
  expect(() => planted.walk(foundBy)).toThrow(/undoes the confirmed|reads a stale value/);
});

test.each([...new Set(Object.values(consensusBugs).map(({ foundBy }) => foundBy))])(
  "without a planted bug, the walk passes for seed %i",
  (randomSeed) => expect(() => walk(randomSeed)).not.toThrow(),
);
