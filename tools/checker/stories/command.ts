/** `npm run check -- --workload stories`. */
import { openPair, publicApi } from "../compare/pair.ts";
import { checkCommand, type Options, wordsOfVersions } from "../options.ts";
import { inParallel } from "../simulator-pool.ts";
import { compareStory, type Verdict } from "./comparison.ts";
import { drawStory } from "./draw-story.ts";
import { eventOf, lineOfTotals, linesOfStory, type Totals } from "./output.ts";

/**
 * @param folder - for temporary files
 * @returns whether no story is worse than on the base
 */
export async function runStories(options: Options, folder: string): Promise<boolean> {
  const { runs = 100, randomSeed: firstSeed = 1, json, verbose = false } = options;
  const pair = await openPair(options, folder, publicApi);
  const { names } = pair;
  const finished = { base: 0, changed: 0 };
  const seeds: Record<Verdict, number[]> = { same: [], better: [], worse: [], recovered: [] };
  await inParallel(options.threads, Array(runs).keys(), async (run) => {
    const randomSeed = firstSeed + run;
    const compared = await compareStory(drawStory(randomSeed), pair);
    for (const side of ["base", "changed"] as const) if (compared[side].fault === undefined) finished[side]++;
    seeds[compared.verdict].push(randomSeed);
    if (!verbose && compared.verdict !== "worse" && compared.verdict !== "recovered") return;
    const event = eventOf(compared, replayOf({ ...options, compare: names.base }, randomSeed), verbose);
    console.log(json ? JSON.stringify(event) : [...linesOfStory(event, names)].join("\n"));
  });
  await pair.close();
  for (const list of Object.values(seeds)) list.sort((one, other) => one - other);
  const { better, worse, recovered } = seeds;
  const totals: Totals = { stories: runs, finished, better, worse, recovered };
  console.log(json ? JSON.stringify({ event: "comparison", ...names, ...totals }) : lineOfTotals(totals, names));
  return worse.length === 0;
}

function replayOf(options: Options, randomSeed: number): string {
  const story = ["--runs", "1", "--random-seed", `${randomSeed}`, "--verbose"];
  return checkCommand(["--workload", "stories", ...wordsOfVersions(options), ...story]);
}
