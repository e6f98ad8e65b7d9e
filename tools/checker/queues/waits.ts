/** `waitFor` in the workloads `queues`, `stalls` and `directories`: which plans call it, and what must hold. */

import type { AddOptions, Queue } from "../../../src/durable/queue/types.ts";
import type { HearsayError } from "../../../src/peer/api/errors.ts";
import { type Violation, violation } from "../common/checks/violation.ts";
import { type CallRecord, type History, isBefore, type LineOf } from "../common/history.ts";
import { type Host, rejectionOf } from "../common/host.ts";
import type { Call, Plan } from "../common/plan.ts";

/** The waits add traffic, which would change the runs of the lower seeds that planted bugs and tests name. */
const seedMin = 100_000;
/** Longer than any run. */
const keepResultMs = 86_400_000;
/** A call without `waitMs` times out after this long without an answer. */
const silenceMs = 30_000;

type WaitPlan = { readonly [Name in "features" | "waits"]?: Plan[Name] | undefined };

/** Makes about half of the plans wait for their jobs. Eleven is coprime to the other cycles of seeds. */
export function withDrawnWaits<Drawn extends Plan>(plan: Drawn): Drawn {
  return plan.randomSeed >= seedMin && plan.randomSeed % 11 < 6 ? { ...plan, waits: true } : plan;
}

/** A kept job would hold its key, and would count in the checks of the queue's own retention. */
function isKept({ features }: WaitPlan, { key }: Call): boolean {
  return features === undefined && key === undefined;
}

/** Waits for each job that a process adds, if its plan says so. */
export class JobWaiter {
  readonly #host: Host;
  readonly #plan: WaitPlan;
  readonly #isOn: boolean;

  constructor(host: Host, plan: WaitPlan) {
    this.#host = host;
    this.#plan = plan;
    this.#isOn = plan.waits === true;
  }

  optionsFor(add: Call): AddOptions {
    return this.#isOn && isKept(this.#plan, add) ? { keepResultMs } : {};
  }

  /** The caller's next stage does not wait for the job. @param call - the ID of the `add` */
  begin(queue: Queue, call: string, job: string): void {
    if (!this.#isOn) return;
    this.#host.record({ event: "waiting", call, job });
    void queue
      .waitFor(job)
      .then(
        (result) => ({ code: "resolved", result }),
        (error: HearsayError) => ({ ...rejectionOf(error), detail: error.detail?.code }),
      )
      .then((outcome) => this.#host.record({ event: "waited", call, job, ...outcome }));
  }
}

function* openWaits({ lines, processes }: History): Iterable<LineOf<"waiting">> {
  const ended = new Set(lines.flatMap((line) => (line.event === "waited" ? line.call : [])));
  for (const line of lines)
    if (line.event === "waiting" && !ended.has(line.call) && !processes[line.peer - 1]!.killed) yield line;
}

/** Once the queue has done its work, each wait has ended, unless its process was killed. */
export function* waitsEnd(history: History): Iterable<Violation> {
  for (const line of openWaits(history))
    yield violation("calls settle", `the wait for ${line.job} has not ended`, line, history.last);
}

/**
 * Each wait ends as its job did, and at the latest when its peer closes.
 *
 * @param mayBeGone - whether the history explains that the queue lacks a kept job, or can't serve the wait
 */
export function waitsAreTrue(mayBeGone: (history: History, add: CallRecord, waited: LineOf) => boolean) {
  return function* waitsAreTrue(history: History): Iterable<Violation> {
    for (const line of openWaits(history)) {
      const { exited } = history.processes[line.peer - 1]!;
      if (exited) yield violation("calls settle", `the wait for ${line.job} has outlasted its peer`, line, exited);
    }
    for (const line of history.lines) {
      if (line.event !== "waited") continue;
      const add = history.calls.get(line.call)!;
      const runs = [...history.runs.values()].filter(({ began }) => began.job === line.job && isBefore(began, line));
      const hasThrown = (text: string | undefined): boolean =>
        runs.some(({ began, ended }) => ended?.event === "threw" && text?.endsWith(`error of run ${began.run}`));
      const isTrue = (): boolean => {
        switch (line.code) {
          case "resolved":
            // Without `keepResultMs`, a worker reports no result until it has heard of `keepCompleted`.
            if (line.result === undefined && !isKept(history.plan, add.plan)) return runs.length > 0;
            return runs.some(({ began, ended }) => ended?.event === "returned" && began.run === line.result);
          case "failed":
            if (line.detail !== undefined) return hasThrown(line.detail) && hasThrown(line.text);
            return hasThrown(line.text) || line.text!.includes("timed out") || mayBeGone(history, add, line);
          case "gone":
            return !isKept(history.plan, add.plan) || mayBeGone(history, add, line);
          case "timeout":
            return line.at - add.called.at >= silenceMs;
          default:
            return line.code === "closed" && isBefore(add.caller.ending, line);
        }
      };
      if (isTrue()) continue;
      const text = `the wait for ${line.job} has ended with ${line.text ?? line.result}`;
      yield violation("result or stated error", text, add.called, line);
    }
  };
}
