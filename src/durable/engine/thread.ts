/** The worker thread of a data directory's replica, so that the application's event loop never waits for a disk. */
import { parentPort, workerData } from "node:worker_threads";
import type { Input, Runtime } from "../deployment/channel.ts";
import { DiskVolume } from "../storage/disk-volume.ts";
import { asBuffers, clockOrigin, Parcel, type Posted, type ThreadData } from "./thread-messages.ts";
import { replicaOfDirectory } from "./upgrade.ts";

/** The longest delay that a timer takes. A longer one would ring at once. */
const timerMaxMs = 2 ** 31 - 1;
/** Smaller differences between the clocks of two threads come from reading one after the other. */
const readingMs = 50;

const port = parentPort!;
const { path, lockFile, options } = workerData as ThreadData;

/** How far the application's `Date` is ahead of this thread's. The application must see its jobs follow its own clock. */
let aheadMs = 0;

const runtime: Runtime = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now() + aheadMs,
  after(delayMs, code) {
    const dueAt = performance.now() + delayMs;
    const ring = (): void => {
      const leftMs = dueAt - performance.now();
      if (leftMs > 0) timer = setTimeout(ring, Math.min(timerMaxMs, leftMs));
      else code();
    };
    let timer = setTimeout(ring, Math.min(timerMaxMs, Math.max(0, delayMs)));
    return () => clearTimeout(timer);
  },
  nextTurn: (code) => void setImmediate(code),
  post(outputs) {
    const parcel = new Parcel();
    for (const output of outputs) parcel.add(output);
    parcel.post(port);
  },
};

const replica = replicaOfDirectory(path, new DiskVolume(path, lockFile), runtime, options);

let inputs: Input[] = [];

function handleInputs(): void {
  const batch = inputs;
  inputs = [];
  replica.handle(asBuffers(batch));
}

// All that has arrived during a sync shares the next one.
port.on("message", (posted: Posted<Input>) => {
  const differenceMs = posted.clockOrigin - clockOrigin();
  aheadMs = Math.abs(differenceMs) < readingMs ? 0 : differenceMs;
  if (inputs.length === 0) setImmediate(handleInputs);
  for (const input of posted.messages) inputs.push(input);
});
