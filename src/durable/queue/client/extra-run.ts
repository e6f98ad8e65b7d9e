/** Makes the job for an extra, unscheduled run of a schedule. */
import type { JobRecord, JobSettings } from "../model/records.ts";
import type { JobTemplate } from "../model/schedule-entry.ts";
import { jobOf } from "../options.ts";

/** BullMQ's options that tie a run to its scheduler. With them, the worker would plan a further run. */
const schedulerOptions: ReadonlySet<string> = new Set([
  "jobId",
  "delay",
  "timestamp",
  "prevMillis",
  "repeat",
  "repeatJobKey",
]);

/**
 * An ordinary job with the payload and the options of a schedule.
 *
 * @param now - in milliseconds since 1970
 * @throws HearsayError `too-large`
 */
export function extraRunOf(
  { priority, settings, base64 }: JobTemplate,
  { self, jobMaxBytes }: { readonly self: string; readonly jobMaxBytes: number },
  now: number,
): JobRecord {
  const { schedule: _schedule, dueAt: _dueAt, adapter, ...kept }: JobSettings = JSON.parse(settings || "{}");
  const options = Object.entries(adapter ?? {}).filter(([name]) => !schedulerOptions.has(name));
  const more = adapter === undefined ? kept : { ...kept, createdAt: now, adapter: Object.fromEntries(options) };
  return jobOf(self, Buffer.from(base64, "base64"), { priority }, jobMaxBytes, more);
}
