/** `npm run checker -- --compare <commit>`. */
import { checkerCommand, type Options, plansOf, refuse } from "../options.js";
import { printViolations } from "../report.js";
import type { SimulatorPool } from "../simulator-pool.js";
import { type Base, buildBase } from "./base.js";
import { type Comparison, compare } from "./comparison.js";
import { linesOf, summaryOf } from "./output.js";

/**
 * @param folder - for temporary files
 * @returns whether the working tree has kept all guarantees, and is not worse than the commit
 */
export async function runComparison(options: Options, pool: SimulatorPool, folder: string): Promise<boolean> {
  const base = await buildBase(options.compare!, folder).catch((error: Error) => refuse(error.message));
  console.error(`comparing the working tree with ${base.hash}`);
  const comparison = await compare({
    base,
    pool,
    plans: plansOf(options),
    trace: options.trace,
    onProgress: (text) => console.error(text),
    onViolations: ({ randomSeed }, violations) => {
      if (options.json) console.log(JSON.stringify({ event: "failed", randomSeed, violations }));
      else printViolations(randomSeed, violations);
    },
  });
  const { compared, failed, verdicts } = comparison;
  const replay = (randomSeed: number): string => replayOf(options, randomSeed);
  if (compared + failed === 0) refuse(`no plan was compared: ${whyNone(comparison, base)}`);
  if (options.json) console.log(JSON.stringify(summaryOf(comparison, base, replay)));
  else for (const line of linesOf(comparison, base, replay)) console.log(line);
  return failed === 0 && !verdicts.some(({ isWorse }) => isWorse);
}

function whyNone({ unsupported, unfinished }: Comparison, { name }: Base): string {
  if (unfinished.base.length > 0) return `${name} stalls or crashes in them. See its history with --trace`;
  return unsupported > 0 ? `${name} lacks features that they need` : "none can show the planted bug. Raise --runs";
}

function replayOf({ compare, plan, plant, workload }: Options, randomSeed: number): string {
  return checkerCommand([
    ...["--compare", compare!],
    ...(plan !== undefined ? ["--plan", plan] : workload === "peers" ? [] : ["--workload", workload]),
    ...(plant === undefined ? [] : ["--plant", plant]),
    ...["--runs", "1", "--random-seed", `${randomSeed}`],
  ]);
}
