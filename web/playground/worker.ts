/** Runs the simulator in a worker, so that the page stays responsive. */
import type { Numbered, WorkerCommand } from "./frames.ts";
import { Player } from "./player.ts";
import { type RecordCommand, type Recorded, recordingOf } from "./recording.ts";

/** Pause between two slices of work, in real milliseconds. Commands from the page are read then. */
const pauseMs = 4;

const player = new Player(
  (answer, transfer) => self.postMessage(answer, { transfer }),
  () => performance.now(),
);
let isTurning = false;

self.addEventListener("message", ({ data: order }: MessageEvent<Numbered<WorkerCommand> | RecordCommand>) => {
  if (order.type !== "record") void player.execute(order).then(keepTurning);
  else {
    const recording = recordingOf(order.scenario, order.toMs);
    self.postMessage({ type: "recorded", ticket: order.ticket, recording } satisfies Recorded);
  }
});

function keepTurning(): void {
  if (isTurning || !player.isBusy) return;
  isTurning = true;
  setTimeout(() => {
    isTurning = false;
    player.turn();
    keepTurning();
  }, pauseMs);
}
