/** The worker thread that runs programs for `../simulator.ts`. */
import { parentPort, workerData } from "node:worker_threads";
import type { Outcome } from "../report.js";
import type { OtherLibrary } from "../simulator.js";
import { type Batch, play } from "./play.js";

const heartbeats: Int32Array = workerData;
setInterval(() => Atomics.add(heartbeats, 0, 1), 100);
// Many programs provoke warnings on purpose.
process.removeAllListeners("warning");

parentPort!.on("message", async ({ plan, library }: { plan: Batch; library: OtherLibrary }) => {
  const facts = await play(plan, await import(library.url));
  parentPort!.postMessage({ violations: [], calls: 0, exhausted: [], facts } satisfies Outcome);
});
