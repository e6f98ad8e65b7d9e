/** Runs the replica of a data directory in a worker thread. */
import { Worker } from "node:worker_threads";
import { afterMicrotasks } from "../../peer/net/platform/next-turn.ts";
import type { Input, Output } from "../deployment/channel.ts";
import type { PortOpener } from "./replica-port.ts";
import { asBuffers, Parcel, type Posted, type ThreadData } from "./thread-messages.ts";
import { threadSource } from "./thread-source.ts";

/** By default, V8 reserves so much address space for a thread's code that a process under `ulimit -v` may be aborted. */
const resourceLimits = { codeRangeSizeMb: 32 };

/**
 * @param lockFile - gives a path that exists only while this process has the directory's lock
 * @throws Error from the opener, if the process may not start a thread
 */
export function threadPort(path: string, lockFile: () => string): PortOpener {
  return (options, take) => {
    const workerData: ThreadData = { path, lockFile: lockFile(), options };
    // The thread must not run what the application preloads with `--import`, or with NODE_OPTIONS.
    const settings = { workerData, eval: typeof threadSource === "string", execArgv: [], env: {}, name: "hearsay" };
    const worker = new Worker(threadSource, { ...settings, resourceLimits });
    let parcel: Parcel | undefined;
    let isEnded = false;
    let hasOpened = false;
    /** The answers that the process waits for: the first state, a reply to each request, and the end after a stop. */
    let awaited = 1;
    const count = (change: 1 | -1): void => {
      awaited += change;
      // An idle thread must not keep a process running whose peer would let it end.
      if (awaited === 0) worker.unref();
      else if (awaited === 1 && change === 1) worker.ref();
    };
    const relock = (): Input => {
      try {
        return { type: "relock", lockFile: lockFile() };
      } catch {
        // The holder reports a lock that can't be read.
        return { type: "relock" };
      }
    };
    worker.on("message", ({ messages }: Posted<Output>) => {
      for (const output of asBuffers(messages)) {
        if (("id" in output && output.type !== "call") || (output.type === "state" && !hasOpened)) count(-1);
        hasOpened ||= output.type === "state";
        if (!isEnded) take(output);
      }
    });
    worker.on("error", (error: Error) => isEnded || take({ type: "stopped", error: error.message }));
    return {
      send(input) {
        if (("id" in input && input.type !== "answer") || input.type === "stop") count(1);
        if (parcel === undefined)
          afterMicrotasks(() => {
            parcel!.post(worker);
            parcel = undefined;
          });
        parcel ??= new Parcel();
        parcel.add(input.type === "relock" ? relock() : input);
      },
      end() {
        isEnded = true;
        void worker.terminate();
      },
    };
  };
}
