/** Runs one plan on new queues. */
import type { Backend } from "./backends.ts";
import { runOnBoth, type Setting } from "./calls/pair.ts";
import { runMaxMs } from "./clock.ts";
import type { Difference } from "./compare.ts";
import { runFlows } from "./flows/run-flows.ts";
import { runMove } from "./moves/run-move.ts";
import type { Plan } from "./plan.ts";
import { Side } from "./side.ts";

/** A run has not ended. It may still be using the clock and the server, so no other can follow in this process. */
export class HungError extends Error {}

/**
 * @returns the first difference
 * @throws HungError as a rejection
 */
export async function runPlan(setting: Setting, plan: Plan): Promise<Difference | undefined> {
  let timer: NodeJS.Timeout | undefined;
  const hung = new Promise<never>((_resolve, reject) => {
    timer = setTimeout(() => reject(new HungError(`the run has not ended within ${runMaxMs / 1_000} s`)), runMaxMs);
  });
  return Promise.race([runAndClean(setting, plan), hung]).finally(() => clearTimeout(timer));
}

async function runAndClean(setting: Setting, { program, move, flows }: Plan): Promise<Difference | undefined> {
  const { clock, client, redis, hearsay } = setting.world;
  const sides: Side[] = [];
  function open(backend: Backend, name?: string, prefix?: string): Side {
    sides.push(new Side(backend, clock, name, prefix));
    return sides.at(-1)!;
  }
  clock.beginRun();
  try {
    if (flows !== undefined) return await runFlows(setting, flows, open);
    if (move === undefined) return await runOnBoth(setting, program, open(redis), open(hearsay));
    return await runMove(setting, program, move, open);
  } catch (error) {
    return { after: "the run", where: "error", wanted: undefined, saw: (error as Error).stack };
  } finally {
    for (const side of sides) await side.close();
    await client.flushall();
  }
}
