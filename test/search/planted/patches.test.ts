/** Planted bugs quote the sources. This notices at once when a refactoring has changed a quoted line. */
import { readFileSync } from "node:fs";
import { transformSync } from "esbuild";
import { expect, test } from "vitest";
import { applyEdits } from "../../../tools/checker/edits.ts";
import { jobMachineBugs } from "../../../tools/checker/job-machine/bugs.ts";
import { keyMachineBugs } from "../../../tools/checker/key-machine/bugs.ts";
import { plantedBugs } from "../../../tools/checker/planted-bugs.ts";
import { raftBugs } from "../../../tools/checker/raft/bugs.ts";
import { swarmBugs } from "../../../tools/checker/swarm-bugs.ts";
import { silentChanges } from "../../tools/silent-changes.ts";

test.each([
  ...Object.entries(plantedBugs).map(([name, { edits }]) => [name, edits] as const),
  ...Object.entries(raftBugs).map(([name, { edits }]) => [`${name}, in Raft`, edits] as const),
  ...Object.entries(keyMachineBugs).map(
    ([name, { edits }]) => [`${name}, in the state machine of stores`, edits] as const,
  ),
  ...Object.entries(jobMachineBugs).map(
    ([name, { edits }]) => [`${name}, in the state machine of queues`, edits] as const,
  ),
  ...[...swarmBugs, ...silentChanges].map((bug) => [bug.name, [bug]] as const),
])("a planted bug still applies, and leaves valid syntax: %s", (_name, edits) => {
  for (const { file } of edits) {
    const source = readFileSync(file, "utf8");
    const patched = applyEdits(file, source, edits);
    expect(patched).not.toBe(source);
    transformSync(patched, { loader: "ts", sourcefile: file });
  }
});

test.each(["b", "a a"])("an edit that does not match exactly once is rejected: %s", (source) => {
  expect(() => applyEdits("x.ts", source, [{ file: "x.ts", from: "a", to: "c" }])).toThrow("exactly once: a");
});
