/** Refactorings rely on `npm run fingerprint`, so it must notice small changes, and nothing else. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { bundleWorkingTree } from "../../tools/fingerprint/build.js";
import { Build, type Difference, firstDifference } from "../../tools/fingerprint/compare.js";
import { workloads } from "../../tools/fingerprint/record.js";
import { tempFolder } from "../support/cleanup.js";
import { silentChanges } from "./silent-changes.js";

/** These seeds draw small networks. If a generator changes, the search continues with the next ones. */
const firstSeeds = { scenarios: 34, peers: 2, queues: 2 };
const runsMax = 10;

/** Vitest leaves modules under node_modules to Node.js, instead of transforming each bundle. */
const newCache = () => join(tempFolder(), "node_modules");
const cache = newCache();
const code = await bundleWorkingTree();
const base = new Build(code, cache);

test.each(silentChanges)("the fingerprint shows $name as the first difference", async (change) => {
  const { workload } = change;
  const changed = new Build(await bundleWorkingTree([change]), cache);
  let difference: Difference | undefined;
  for (let index = 0; index < runsMax && difference === undefined; index++)
    difference = await firstDifference(base, changed, { workload, randomSeed: firstSeeds[workload] + index });
  expect(difference?.base).toMatch(change.record);
});

test.each(workloads)("the same sources have the same fingerprint of %s, without a shared cache", async (workload) => {
  const run = { workload, randomSeed: firstSeeds[workload] };
  expect(await firstDifference(base, new Build(code, newCache()), run)).toBeUndefined();
});

test("a build is refused if the file of an edit is missing", async () => {
  const edit = { file: "src/moved-away.ts", from: "before", to: "after" };
  await expect(bundleWorkingTree([edit])).rejects.toThrow("src/moved-away.ts cannot be edited");
});
