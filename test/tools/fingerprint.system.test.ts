/** Refactorings rely on `npm run check -- --compare`, so it must notice small changes, and nothing else. */
import { expect, test } from "vitest";
import { type Difference, firstDifference, recording } from "../../tools/checker/compare/fingerprints.ts";
import { openPair, type Pair } from "../../tools/checker/compare/pair.ts";
import { recordedWorkloads } from "../../tools/checker/compare/record.ts";
import { bundleWorkingTree } from "../../tools/checker/compare/sources.ts";
import { closedAtEnd, tempFolder } from "../support/cleanup.ts";
import { silentChanges } from "./silent-changes.ts";

/** These seeds draw small networks. If a generator changes, the search continues with the next ones. */
const firstSeeds = { swarm: 34, peers: 2, queues: 2 };
const runsMax = 10;

const cache = tempFolder();
const open = async (edits) =>
  closedAtEnd(await openPair({ compare: "HEAD", threads: 1 }, tempFolder(), recording, edits));
const unchanged = await open([]);

/** Takes the working tree as the base, so that uncommitted work makes no difference. */
function againstWorkingTree(pair: Pair): Pair {
  return {
    ...pair,
    builds: { ...pair.builds, base: unchanged.builds.changed },
    run: (side, input) => (side === "base" ? unchanged : pair).run("changed", input),
  };
}

test.each(silentChanges)("the fingerprint shows $name as the first difference", async (change) => {
  const { workload } = change;
  const pair = againstWorkingTree(await open([change]));
  let difference: Difference | undefined;
  for (let index = 0; index < runsMax && difference === undefined; index++)
    difference = await firstDifference(pair, { workload, randomSeed: firstSeeds[workload] + index }, cache);
  expect(difference?.base).toMatch(change.record);
});

test.each(recordedWorkloads)("the same sources have the same fingerprint of %s, without a cache", async (workload) => {
  const input = { recorded: { workload, randomSeed: firstSeeds[workload] }, isHashed: true };
  const pair = againstWorkingTree(await open([]));
  const { records } = await pair.run("base", input);
  expect(records).toEqual([expect.stringMatching(/^[0-9a-f]{64}$/)]);
  expect(await pair.run("changed", input)).toMatchObject({ records });
});

test("a build is refused if the file of an edit is missing", async () => {
  const edit = { file: "src/moved-away.ts", from: "before", to: "after" };
  await expect(bundleWorkingTree([], [edit])).rejects.toThrow("src/moved-away.ts cannot be edited");
});
