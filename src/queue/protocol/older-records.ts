/**
 * Translates records to and from the formats of releases 0.5 (1) and 0.6 (2). Those keep some states in strings, mark a
 * retry by a jump of the version, and have no histories, removals or results of commands.
 */
import { scheduleIn } from "../model/export-items.js";
import {
  closedWorkerError,
  doubtfulError,
  type EntryRecord,
  type QueueRecord,
  type ResultRecord,
  resultOf,
  type StateRecord,
} from "../model/records.js";
import { done } from "../model/transitions.js";

/** Follows the worker's name in the state of a detached job. */
const detachedSuffix = " detached";
/** What a retry adds to a version. */
const retryVersions = 2 ** 24;

function olderState(state: StateRecord, format: number): StateRecord {
  const { retriedVersion: _retried, payloadVersion: _payload, ...extended } = state;
  const { extension: _extension, ...plain } = extended;
  const older = format === 1 ? plain : extended;
  if (state.phase === "doubtful") return { ...older, phase: "failed", detail: doubtfulError };
  return state.phase === "detached" ? { ...older, phase: "running", detail: state.detail + detachedSuffix } : older;
}

/** Release 0.6 would keep a schedule's history, export it, and then refuse to import that export. */
function olderEntry({ term: _term, ...entry }: EntryRecord): EntryRecord {
  const schedule = entry.value === "" ? undefined : scheduleIn(entry);
  return schedule?.history === undefined
    ? entry
    : { ...entry, value: JSON.stringify({ ...schedule, history: undefined }) };
}

function olderResult(result: ResultRecord): ResultRecord {
  if (result.outcome === "crashed") return resultOf(result, { outcome: "error", error: closedWorkerError });
  if (result.outcome === "running") return resultOf(result, { outcome: "running" });
  if ("stack" in result) return resultOf(result, { outcome: result.outcome, error: result.error });
  if (result.outcome !== "postponed") return result;
  // The delay takes the place of the error.
  return Object.assign(resultOf(result, { outcome: "returned" }), { error: String(result.delayMs) });
}

/** Translates records into an older format. What that format can't express is left out. */
export function toOlder(records: readonly QueueRecord[], format: number): QueueRecord[] {
  return records.flatMap((record): QueueRecord | [] => {
    switch (record.type) {
      case "job": {
        const { key: _key, ...plain } = record;
        return format === 1 ? plain : record;
      }
      case "state":
        return olderState(record, format);
      case "result":
        return olderResult(record);
      case "entry":
        return olderEntry(record);
      case "removal":
        return done(record, record.at);
      case "reset":
      case "resetValues":
      case "calls":
      case "history":
      case "mark":
      case "vote":
      case "replicaCount":
        return [];
      default:
        return record;
    }
  });
}

/** Translates a record of an older format into today's. */
export function fromOlder(record: QueueRecord): QueueRecord {
  if (record.type === "result" && record.outcome === "error" && record.error === closedWorkerError)
    return resultOf(record, { outcome: "crashed" });
  if (record.type !== "state") return record;
  const { version, phase, detail } = record;
  if (phase === "failed" && detail === doubtfulError) return { ...record, phase: "doubtful", detail: "" };
  const state = { ...record, retriedVersion: version - (version % retryVersions) };
  if (phase !== "running" || !detail.endsWith(detachedSuffix)) return state;
  return { ...state, phase: "detached", detail: detail.slice(0, -detachedSuffix.length) };
}
