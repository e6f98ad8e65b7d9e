/** Jobs as the admin endpoint shows them: without their headers, and with only the start of each large value. */
import type { FailedJob, JobInfo } from "../queue/index.js";
import { type FailedJobAnswer, type JobAnswer, payloadPreviewBytes } from "./schemas.js";

/** One page of a listing. */
export async function jobPage<Job, Answer>(
  listing: AsyncIterable<Job>,
  { offset, limit }: { readonly offset: number; readonly limit: number },
  answerOf: (job: Job) => Answer,
): Promise<{ jobs: Answer[]; hasMore: boolean }> {
  const jobs: Answer[] = [];
  let index = 0;
  for await (const job of listing) {
    if (jobs.length === limit) return { jobs, hasMore: true };
    if (index++ >= offset) jobs.push(answerOf(job));
  }
  return { jobs, hasMore: false };
}

/** A job of the dead-letter list. */
export function failedJobOf({ id, attempts, error, addedAt, failedAt, payload }: FailedJob): FailedJobAnswer {
  return { id, attempts, error, addedAt, failedAt, ...previewOf(payload) };
}

/** A job in any state. */
export function jobAnswerOf(job: JobInfo): JobAnswer {
  const { id, key = null, state, priority, attempts, addedAt, dueAt = null, finishedAt = null, error = null } = job;
  const json = (value: unknown): string | null => (value === undefined ? null : shortened(JSON.stringify(value)));
  return {
    id,
    key,
    state,
    priority,
    attempts,
    addedAt,
    dueAt,
    finishedAt,
    error,
    progress: json(job.progress),
    result: json(job.result),
    ...previewOf(job.payload),
  };
}

/** The start of a string, with an ellipsis if it is longer. */
export function shortened(whole: string): string {
  const { text, isCut } = previewOf(Buffer.from(whole.slice(0, payloadPreviewBytes + 1)));
  return isCut ? `${text}…` : whole;
}

function previewOf(payload: Uint8Array): Pick<JobAnswer, "bytes" | "isCut" | "text" | "base64"> {
  const start = payload.subarray(0, payloadPreviewBytes);
  const size = { bytes: payload.length, isCut: start.length < payload.length };
  try {
    // As a stream, the decoder accepts a cut inside the last character.
    const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(start, { stream: size.isCut });
    return { ...size, text, base64: null };
  } catch {
    return { ...size, text: null, base64: Buffer.from(start).toString("base64") };
  }
}
