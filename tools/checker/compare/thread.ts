/** The worker thread that runs one side of a comparison for `../simulator.ts`. */
import { createHash } from "node:crypto";
import { parentPort, workerData } from "node:worker_threads";
import { type Batch, play as playPrograms } from "../programs/play.ts";
import type { Outcome } from "../report.ts";
import { play as playStory } from "../stories/play.ts";
import type { Story } from "../stories/story.ts";
import { type Run, record } from "./record.ts";

/** What both sides can run. The records of a run are large, so it is usually enough to return their hash. */
export type Comparable = Story | Batch | { readonly recorded: Run; readonly isHashed: boolean };

const heartbeats: Int32Array = workerData;
setInterval(() => Atomics.add(heartbeats, 0, 1), 100);
// Stories and programs provoke warnings on purpose, and observe the events behind them.
process.removeAllListeners("warning");

async function run(input: Comparable, url: string): Promise<Partial<Outcome>> {
  const library = await import(url);
  if ("chapters" in input) return { ending: await playStory(input, library) };
  if ("programs" in input) return { facts: await playPrograms(input, library) };
  const [hash, records] = [createHash("sha256"), [] as string[]];
  await record(library, input.recorded, (line) => (input.isHashed ? hash.update(`${line}\n`) : records.push(line)));
  return { records: input.isHashed ? [hash.digest("hex")] : records };
}

parentPort!.on("message", async ({ plan, library }: { plan: Comparable; library: { url: string } }) => {
  parentPort!.postMessage({ violations: [], calls: 0, exhausted: [], ...(await run(plan, library.url)) });
});
