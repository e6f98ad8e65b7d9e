/** `npm run check -- --workload raft`. A run takes a few milliseconds, so all of them share this thread. */
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { checkCommand, type Options, wordsOfVersions } from "../options.ts";
import { raftBugs } from "./bugs.ts";
import { fuzzerWith } from "./planted.ts";

/**
 * @param folder - for temporary files
 * @returns whether all runs have kept Raft's properties
 */
export async function runRaft(options: Options, folder: string): Promise<boolean> {
  const { runs: maxRuns = 100, randomSeed: firstSeed = 1, plant, json } = options;
  const bug = plant === undefined ? undefined : raftBugs[plant];
  const fuzzRaft = await fuzzerWith(bug?.edits ?? [], join(folder, "fuzz.mjs"));
  const totals = new Map<string, number>();
  let runs = 0;
  let failed = 0;
  while (runs < maxRuns) {
    const randomSeed = firstSeed + runs++;
    // Lets a signal end the search.
    await setImmediate();
    try {
      for (const [name, count] of Object.entries(fuzzRaft(randomSeed)))
        totals.set(name, (totals.get(name) ?? 0) + count);
    } catch (error) {
      failed++;
      const { message } = error as Error;
      const words = [
        "--workload",
        "raft",
        "--runs",
        "1",
        "--random-seed",
        `${randomSeed}`,
        ...wordsOfVersions(options),
      ];
      const command = checkCommand(words);
      if (json) console.log(JSON.stringify({ event: "failure", workload: "raft", randomSeed, message, command }));
      else console.log(`seed ${randomSeed}: ${message}\n    ${command}`);
      if (bug !== undefined && message.startsWith(bug.violates) && !options.keepGoing) break;
    }
  }
  if (json)
    console.log(JSON.stringify({ event: "summary", workload: "raft", runs, failed, ...Object.fromEntries(totals) }));
  else {
    if (totals.size > 0) console.log([...totals].map(([name, count]) => `${count} ${name}`).join(", "));
    console.log(`${runs} runs: ${failed} violated a guarantee`);
  }
  return failed === 0;
}
