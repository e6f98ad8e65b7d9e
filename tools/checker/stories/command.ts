/** `npm run checker -- --workload stories`. */
import { join } from "node:path";
import { bundle } from "../bundle.js";
import { checkerCommand, type Options, refuse } from "../options.js";
import { SimulatorPool } from "../simulator-pool.js";
import { buildSides, wordsOfSides } from "./build.js";
import { compareStory, type Verdict } from "./comparison.js";
import { drawStory } from "./draw-story.js";
import { eventOf, lineOfTotals, linesOfStory, type Totals } from "./output.js";

/**
 * @param folder - for temporary files
 * @returns whether no story is worse than on the base
 */
export async function runStories(options: Options, folder: string): Promise<boolean> {
  const { runs, randomSeed: firstSeed = 1, json, verbose = false } = options;
  const builds = await buildSides(options, folder).catch((error: Error) => refuse(error.message));
  const names = { base: builds.base.name, changed: builds.changed.name };
  const script = join(folder, "thread.mjs");
  await bundle("tools/checker/stories/thread.ts", script);
  const pool = new SimulatorPool(script, options.threads);
  const finished = { base: 0, changed: 0 };
  const seeds: Record<Verdict, number[]> = { same: [], better: [], worse: [], excused: [] };
  await pool.forEach(Array(runs).keys(), async (run) => {
    const randomSeed = firstSeed + run;
    const compared = await compareStory(drawStory(randomSeed), builds, pool);
    for (const side of ["base", "changed"] as const) if (compared[side].fault === undefined) finished[side]++;
    seeds[compared.verdict].push(randomSeed);
    if (!verbose && compared.verdict !== "worse" && compared.verdict !== "excused") return;
    const event = eventOf(compared, replayOf(options, randomSeed), verbose);
    console.log(json ? JSON.stringify(event) : [...linesOfStory(event, names)].join("\n"));
  });
  await pool.close();
  for (const list of Object.values(seeds)) list.sort((one, other) => one - other);
  const { better, worse, excused } = seeds;
  const totals: Totals = { stories: runs, finished, better, worse, excused };
  console.log(json ? JSON.stringify({ event: "comparison", ...names, ...totals }) : lineOfTotals(totals, names));
  return worse.length === 0;
}

function replayOf(options: Options, randomSeed: number): string {
  const story = ["--runs", "1", "--random-seed", `${randomSeed}`, "--verbose"];
  return checkerCommand(["--workload", "stories", ...wordsOfSides(options), ...story]);
}
