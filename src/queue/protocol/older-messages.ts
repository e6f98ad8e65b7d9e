/** The requests of releases 0.5 and 0.6 that have since become commands, and their replies. */
import type { JobKey } from "../model/records.js";
import type { QueueStatus } from "../types.js";
import type { ExportCursor, FailedCursor, ImportCounts } from "./commands.js";
import type { StreamPosition, WithRecords } from "./messages.js";

/** A request of an older release that is a command today. */
export type OlderRequest = WithRecords &
  (
    | { readonly op: "add"; readonly resent: readonly number[]; readonly isFirstTry: boolean }
    /**
     * `name`: the job's key or ID. Release 0.5 has only `key`, which is a parsed ID. `retry` first asks for the version
     * of the failure, and then names it, so that a resend has no effect.
     */
    | {
        readonly op: "retry" | "remove";
        readonly key: JobKey;
        readonly name?: string;
        readonly version?: number | undefined;
      }
    | { readonly op: "pause" | "resume" | "status" | "import" }
    | { readonly op: "failed"; readonly cursor: FailedCursor | undefined; readonly doubtful?: boolean }
    | { readonly op: "export"; readonly after: ExportCursor | undefined }
  );

const olderOps: ReadonlySet<string> = new Set<OlderRequest["op"]>([
  "add",
  "retry",
  "remove",
  "pause",
  "resume",
  "status",
  "import",
  "failed",
  "export",
]);

/** Whether a command of this name is a request of its own in those releases. */
export function isOlderOp(name: string): name is OlderRequest["op"] {
  return olderOps.has(name);
}

/** The reply to any {@link OlderRequest}. Each request uses only some of the fields. */
export interface OlderReply extends WithRecords {
  readonly ok: boolean;
  readonly isApplied?: boolean | undefined;
  readonly reason?: string | undefined;
  /** By the job's number: the ID of its duplicate, or empty if the job is refused for `outdated` or `reason`. */
  readonly refused?: Readonly<Record<number, string>>;
  readonly duplicates?: Readonly<Record<number, string>> | undefined;
  readonly outdated?: string | undefined;
  readonly awaits?: StreamPosition | undefined;
  readonly version?: number | undefined;
  readonly hasMore?: boolean;
  readonly now?: number;
  readonly until?: number | undefined;
  readonly status?: QueueStatus;
  readonly canTransfer?: boolean;
  readonly cursor?: ExportCursor | undefined;
  readonly imported?: ImportCounts;
}

/** The error message for a call that a leader of release 0.5 does not support. */
export function whyTooOldForCall(address: string): string {
  return `the replica at ${address} runs release 0.5, which has no keys, listings, retention, schedules, limits, progress or events, and cannot export or import: upgrade all replicas first`;
}
