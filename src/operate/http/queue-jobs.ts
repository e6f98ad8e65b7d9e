/** Jobs as the admin endpoint shows them: with only the start of each large value. */
import { isUtf8 } from "node:buffer";
import { hash } from "node:crypto";
import type { FailedJob, JobInfo } from "../../durable/queue/index.ts";
import { jobSummaryOf } from "../../durable/queue-admin/job-summary.ts";
import type { Peer } from "../../peer/api/peer.ts";
import {
  type FailedJobAnswer,
  type JobAnswer,
  type JobPayloadAnswer,
  type PeerRef,
  payloadPreviewBytes,
} from "./schemas.ts";

/** Skips `offset` jobs of a listing, and converts the next `limit`. It reads one more, to learn whether any follow. */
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

/** A job of the dead-letter list, with the start of its payload. */
export function failedJobOf({ id, group, attempts, error, addedAt, failedAt, payload }: FailedJob): FailedJobAnswer {
  return { id, group, attempts, error, addedAt, failedAt, ...previewOf(payload) };
}

/**
 * Looks up peers by id, which is all that a queue stores. The address is empty if the member list has forgotten the
 * peer.
 */
export function peerRefsOf(peer: Peer): (id: string) => PeerRef {
  const addresses = new Map<string | undefined, string>(peer.peers().map(({ id, address }) => [id, address]));
  return (id) => ({ id, name: null, address: addresses.get(id) ?? "" });
}

/** A job's whole payload: as `text`, or as `base64` if it is not UTF-8. */
export function payloadAnswerOf({ payload }: JobInfo): JobPayloadAnswer {
  const bytes = Buffer.from(payload);
  const sha256 = hash("sha256", bytes);
  if (isUtf8(bytes)) return { text: bytes.toString(), base64: null, sha256 };
  return { text: null, base64: bytes.toString("base64"), sha256 };
}

/**
 * A job in any state, with null for missing values, and only the start of its payload.
 *
 * @param fitted - gets the error, the progress and the result. By default it shortens them, as a list needs
 */
export function jobAnswerOf(job: JobInfo, peerRefOf: (id: string) => PeerRef, fitted = shortened): JobAnswer {
  const { key = null, name = null, dueAt = null, startedAt = null, finishedAt = null, worker, error } = job;
  const json = (value: unknown): string | null => (value === undefined ? null : fitted(JSON.stringify(value)));
  return {
    ...jobSummaryOf(job),
    key,
    name,
    dueAt,
    startedAt,
    finishedAt,
    durationMs: job.durationMs ?? null,
    worker: worker === undefined ? null : peerRefOf(worker),
    error: error === undefined ? null : fitted(error),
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
