/** Collects the steps of a transaction within its limits, and turns them into one command. */
import { HearsayError } from "../../peer/api/errors.ts";
import {
  type ArgsOf,
  contentBytes,
  type RawValueRecord,
  type StagedJob,
  type TransactionStep,
} from "../queue/internal.ts";

/** A transaction is applied in one entry, which holds up all other calls of its deployment. */
export const stepsMax = 1_000;
/** Upper bound for what a step takes of a message, besides its key and value or its job. */
const stepBytes = 320;

/** A checked step on a key. `text` is the JSON of a `set`. */
export type KeyStep = Exclude<TransactionStep, { do: "add" }> & { readonly key: string; readonly text?: string };

/** A checked step. */
export type Step = KeyStep | StagedJob;

const isJob = (step: Step): step is StagedJob => !("do" in step);

/** What some steps count toward the limit of a transaction's size. */
export function bytesOfSteps(steps: readonly Step[]): number {
  const bytesOf = (step: Step): number =>
    isJob(step)
      ? Buffer.byteLength(step.queue) + contentBytes(step.record)
      : Buffer.byteLength(step.key) + Buffer.byteLength(step.text ?? "");
  return steps.reduce((sum, step) => sum + stepBytes + bytesOf(step), 0);
}

/** @throws HearsayError `too-large` */
export function checkStepCount(count: number): void {
  if (count > stepsMax)
    throw new HearsayError("too-large", `the transaction has ${count} steps, and the limit is ${stepsMax}`);
}

/** @returns the size of the steps. @throws HearsayError `too-large` unless they fit into one transaction */
export function checkedSizeOf(steps: readonly Step[], maxBytes: number): number {
  checkStepCount(steps.length);
  const bytes = bytesOfSteps(steps);
  if (bytes <= maxBytes) return bytes;
  throw new HearsayError(
    "too-large",
    `the transaction has ${bytes} bytes, and the limit is ${maxBytes}. Split it, or raise maxPayloadBytes on all peers`,
  );
}

/** The jobs among some steps. */
export function jobsAmong(steps: readonly Step[]): StagedJob[] {
  return steps.filter(isJob);
}

/** The keys that some steps change. */
export function keysWrittenBy(steps: readonly Step[]): string[] {
  return steps.flatMap((step) => (isJob(step) || step.do === "check" ? [] : step.key));
}

/** The arguments of the command `transact`, and its record for each step. */
export function commandOf(all: readonly Step[]): [Omit<ArgsOf<"transact">, "evicts">, RawValueRecord[]] {
  const queues = [...new Set(jobsAmong(all).map(({ queue }) => queue))];
  const steps = all.map(
    (step): TransactionStep =>
      isJob(step)
        ? { do: "add", queue: queues.indexOf(step.queue) }
        : { do: step.do, ifVersion: step.ifVersion, ttlMs: step.ttlMs },
  );
  const records = all.map((step): RawValueRecord => {
    const [key, value] = isJob(step) ? ["", step.encode()] : [step.key, Buffer.from(step.text ?? "")];
    return { type: "rawValue", key, version: 0, expiresAt: 0, value };
  });
  return [{ steps, queues }, records];
}
