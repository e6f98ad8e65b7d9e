/** Raft's fuzzer must notice the loss of each rule: a check that could not fail would prove nothing. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { raftBugs } from "../../../tools/checker/raft/bugs.ts";
import { fuzzRaft } from "../../../tools/checker/raft/fuzz.ts";
import { fuzzerWith } from "../../../tools/checker/raft/planted.ts";
import { tempFolder } from "../../support/cleanup.ts";

/** Any change of Raft changes what a seed does. The rarest bugs then show in about one seed of a thousand. */
const maxRuns = 10_000;

test.each(Object.entries(raftBugs))(
  "the fuzzer finds the planted bug %s",
  { timeout: 600_000 },
  async (_name, { violates, foundBy, edits }) => {
    const planted = await fuzzerWith(edits, join(tempFolder(), "fuzz.mjs"));
    const violatesIt = (randomSeed: number): boolean => {
      try {
        planted(randomSeed);
        return false;
      } catch (error) {
        return (error as Error).message.startsWith(violates);
      }
    };
    const found = Array.from({ length: maxRuns }, (_, offset) => foundBy + offset).find(violatesIt);
    expect(found).toBeDefined();
    expect(() => fuzzRaft(found!), "the same seed without the bug").not.toThrow();
  },
);
