/**
 * Keeps the error and the stack of a job's last failed attempt, in the attributes that BullMQ's workers also use.
 *
 * During an outage every job fails, and a stack is many times as large as a small job. Errors and stacks would fill the
 * queue just when it must buffer new jobs. So they are stored only while the queue has capacity to spare, with a lower
 * limit for stacks than for errors.
 */
import { attributeRecords } from "../model/attributes.ts";
import { footprintOfText } from "../model/footprint.ts";
import type { StoredJob } from "../model/job-index.ts";
import { type AttributeRecord, isOfBullmq } from "../model/records.ts";
import { traceOf } from "../model/trace.ts";
import type { Failure } from "../model/transitions.ts";
import { whyViewTooLarge } from "../model/views.ts";
import { type Capacity, runningReserve } from "./capacity.ts";
import type { JobWriter } from "./job-writer.ts";

/**
 * The shares of the capacity up to which errors and stacks are stored. Both stay below the warning for a nearly full
 * queue.
 */
const shares = { error: 0.75, trace: 0.25 } as const;

/**
 * Replaces the last failure of a job. If the new error or stack is undefined or does not fit, the old one is deleted,
 * because it would be outdated.
 */
export function noteFailure(
  writer: JobWriter,
  capacity: Capacity,
  job: StoredJob,
  { error = "", stack, detail }: Pick<Failure, "stack" | "detail"> & { readonly error: string | undefined },
): void {
  const store = (name: keyof typeof shares, ...choices: (readonly [value: string, share: number])[]): void => {
    const old = job.attributes?.get(name)?.value ?? "";
    const [value = ""] =
      choices.find(([value, share]) => {
        const growth = Buffer.byteLength(value) - Buffer.byteLength(old);
        return (
          growth <= 0 ||
          (capacity.staysWithin(share, footprintOfText(growth)) &&
            whyViewTooLarge(job, attributeRecords({ [name]: value }), writer.term.group.jobMaxBytes) === undefined)
        );
      }) ?? [];
    if (value !== old) writer.annotate(job, name, value);
  };
  store("error", [error, shares.error]);
  // Callers of `waitFor` act on the detail, so it may use the reserve of running jobs.
  store("trace", [traceOf(stack, detail), shares.trace], [traceOf(undefined, detail), runningReserve]);
}

/** The attributes that delete a job's last failure. BullMQ keeps the stacks of all attempts, so its jobs keep them too. */
export function failureDeletions({ record, attributes }: StoredJob): AttributeRecord[] {
  const deletionOf = (name: keyof typeof shares): "" | undefined => (attributes?.get(name)?.value ? "" : undefined);
  return attributeRecords({ error: deletionOf("error"), trace: isOfBullmq(record) ? undefined : deletionOf("trace") });
}

/** Writes the {@link failureDeletions} of a job that is retried or has finished. */
export function forgetFailure(writer: JobWriter, job: StoredJob): void {
  if (job.attributes !== undefined) for (const { name } of failureDeletions(job)) writer.annotate(job, name, "");
}
