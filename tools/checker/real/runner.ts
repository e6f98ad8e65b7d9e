/**
 * `npm run check -- --real`: runs plans in real processes, from the packed package. It kills, drains and freezes
 * processes on loopback. It has no NAT or incidents, and has network faults only for queues, through a proxy that needs
 * Linux.
 */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { installPacked } from "../../../test/support/pack.ts";
import { buildRelease, lastRelease } from "../../build/release.ts";
import { bundle } from "../bundle.ts";
import type { Plan } from "../common/plan.ts";
import { type Options, refuse } from "../options.ts";
import type { Runner } from "../plans.ts";
import { writeHistory } from "../report.ts";
import { type Programs, runInProcesses } from "./real-cluster.ts";

/** @param folder - an empty one, which becomes the project that has the package installed */
export async function realRunner({ upgradeFrom }: Options, folder: string): Promise<Runner> {
  await installPacked(folder);
  const script = join(folder, "process.mjs");
  await bundle("tools/checker/real/process.ts", script);
  let programs: Programs = { script };
  if (upgradeFrom !== undefined) {
    const index = await buildRelease(lastRelease, join(folder, "release")).catch((error) => refuse(error.message));
    programs = { script, release: { version: upgradeFrom, library: pathToFileURL(index).href } };
  }
  return {
    limits: [],
    async run(plan, trace) {
      const { lastedMs, ...report } = await runInProcesses(plan as Plan, programs);
      const { history } = report;
      const processes = history.processes.length;
      console.error(`random seed ${plan.randomSeed}: ${processes} processes, ${Math.round(lastedMs / 1_000)} s`);
      if (trace !== undefined) writeHistory(trace, history);
      return { ...report, processes, calls: history.calls.size, exhausted: [] };
    },
    async close() {},
  };
}
