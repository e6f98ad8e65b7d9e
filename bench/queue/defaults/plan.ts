/** The options of the measurements with BullMQ's defaults, the choice of backends, and their turns. */
import { medianOfRounds, orderOf } from "../../harness/rounds.ts";
import { missingProgram } from "../../systems/install.ts";
import { findPostgres } from "../../systems/servers.ts";
import type { Values } from "../rows.ts";
import type { Backend, DeploymentOptions } from "./deployment.ts";

/** Options of the measurements. */
export interface DefaultsPlan extends DeploymentOptions {
  readonly rounds: number;
  readonly rivals: boolean;
  /** The number of timed calls per latency figure, in each turn of a layout. */
  readonly calls: number;
  /** The number of jobs for the throughput figure, in each turn of a layout. */
  readonly turnJobs: number;
  /** The number of queues in the cold start and idle CPU measurements. */
  readonly queues: number;
  /** The duration of each round of the idle measurement. */
  readonly idleSeconds: number;
  /** The completed jobs at a restart. */
  readonly jobs: number;
  /** The numbers of jobs for `scale`. */
  readonly sizes: readonly number[];
  /** The worker's concurrency in `scale`. */
  readonly concurrency: number;
}

/** A backend that is not Hearsay. */
export type Rival = Exclude<Backend, "hearsay" | "baseline">;

/** This build, and the baseline if there is one. */
export function buildsOf({ baseline }: DefaultsPlan): Backend[] {
  return baseline === undefined ? ["hearsay"] : ["hearsay", "baseline"];
}

/** The rivals that this machine can run. It reports the others. */
export function availableRivals(plan: DefaultsPlan, wanted: readonly Rival[]): Rival[] {
  if (!plan.rivals) return [];
  return wanted.filter((rival) => {
    const isMissing = rival === "postgres" ? !findPostgres(plan.postgres) : missingProgram("redis") !== undefined;
    const reason =
      rival === "postgres"
        ? `initdb and postgres are not in ${plan.postgres ?? "PATH (--postgres names their folder)"}`
        : "redis-server is not in PATH";
    if (isMissing) plan.progress(`${rival} is left out: ${reason}`);
    return !isMissing;
  });
}

/** Measures each system once per round, in changing order. @returns the medians of each system, in the given order */
export async function inTurns<System, Figure extends string>(
  systems: readonly System[],
  rounds: number,
  measure: (system: System) => Promise<Record<Figure, number>>,
): Promise<Record<Figure, number>[]> {
  const runs = systems.map((system) => ({ system, turns: [] as Record<Figure, number>[] }));
  for (let round = 0; round < rounds; round++) {
    for (const { system, turns } of orderOf(runs, round)) turns.push(await measure(system));
  }
  return runs.map(({ turns }) => {
    const figures = Object.keys(turns[0]!) as Figure[];
    const medians = figures.map((figure) => [figure, medianOfRounds(turns.map((turn) => turn[figure]))]);
    return Object.fromEntries(medians);
  });
}

/** The values for a row, from a list in the order of `backends`. The rival takes BullMQ's column. */
export function valuesOf(backends: readonly Backend[], measured: readonly number[], rival?: Rival): Values {
  const columns = { hearsay: "hearsay", baseline: "baseline", ...(rival && { [rival]: "bullmq" }) };
  return Object.fromEntries(
    Object.entries(columns).flatMap(([backend, column]) => {
      const index = backends.indexOf(backend as Backend);
      return index < 0 ? [] : [[column, measured[index]]];
    }),
  );
}
