/** The worker thread that plays stories for `../simulator.ts`. */
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { parentPort, workerData } from "node:worker_threads";
import type { Outcome } from "../report.js";
import type { OtherLibrary } from "../simulator.js";
import { play } from "./play.js";
import type { Story } from "./story.js";

const heartbeats: Int32Array = workerData;
setInterval(() => Atomics.add(heartbeats, 0, 1), 100);
// Stories provoke warnings all the time, and their logs have the events behind them.
process.removeAllListeners("warning");

parentPort!.on("message", async ({ plan, library }: { plan: Story; library: OtherLibrary }) => {
  // The folder of the bundle is removed at the exit, even if a story has ended this thread.
  const ending = await play(plan, await import(library.url), dirname(fileURLToPath(library.url)));
  parentPort!.postMessage({ violations: [], calls: 0, exhausted: [], ending } satisfies Outcome);
});
