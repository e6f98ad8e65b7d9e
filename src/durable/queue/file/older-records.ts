/**
 * Translates the records in files of releases 0.5 (format 1) and 0.6 (format 2). Those keep some states in strings, and
 * mark a retry by a jump of the version.
 */
import { doubtfulError, type QueueRecord } from "../model/records.ts";

/** Follows the worker's name in the state of a detached job. */
const detachedSuffix = " detached";
/** What a retry adds to a version. */
const retryVersions = 2 ** 24;

/** Translates a record of an older format into today's. */
export function fromOlder(record: QueueRecord): QueueRecord {
  if (record.type !== "state") return record;
  const { version, phase, detail } = record;
  if (phase === "failed" && detail === doubtfulError) return { ...record, phase: "doubtful", detail: "" };
  const state = { ...record, retriedVersion: version - (version % retryVersions) };
  if (phase !== "running" || !detail.endsWith(detachedSuffix)) return state;
  return { ...state, phase: "detached", detail: detail.slice(0, -detachedSuffix.length) };
}
