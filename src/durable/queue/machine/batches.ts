/**
 * Runs the batches of commands that lanes send, for queues and for stores. A batch's changes and its results belong to
 * one entry, so whichever leader has the changes also has the results, and a command that is sent again runs only once.
 */
import { type EntryContext, sessionMaxMs } from "../../deployment/service.ts";
import { reservedBytes } from "../group/members.ts";
import { pageMaxBytes } from "../model/pages.ts";
import { itemBytes, pack, unpack } from "../protocol/batch.ts";
import type { Command, CommandContext, CommandName, CommandResult, Handlers } from "../protocol/commands.ts";
import { type Answer, encodeMessage, type Request } from "../protocol/messages.ts";

/** A request with commands. */
export type Batch = Request<"commands">;

/** How large a reply may be. A change carries these limits, so that all replicas answer the same commands. */
export interface ReplyLimits {
  /** The largest job that every process of the queue can receive. */
  readonly jobMaxBytes: number;
  readonly pageBytes: number;
}

/** The limits for peers that accept payloads of this size. */
export function replyLimitsOf(maxPayloadBytes: number): ReplyLimits {
  const jobMaxBytes = maxPayloadBytes - reservedBytes;
  return { jobMaxBytes, pageBytes: Math.min(pageMaxBytes, Math.floor(jobMaxBytes / 2)) };
}

/** Commands that are safe to run twice, so their results are not stored. A worker never resends a claim. */
const repeatable: ReadonlySet<CommandName> = new Set([
  "claim",
  "renew",
  "stage",
  "bulkVerdicts",
  "takeLock",
  "releaseLock",
]);

/**
 * Commands that run however late they are resent, because there may be no caller to receive an error. Each is tied to
 * one attempt, or declares a state.
 */
const alwaysRun: ReadonlySet<CommandName> = new Set(["finish", "reclaim", "setSchedule"]);

/** As after any other timeout, the caller does not learn whether its call has taken effect. */
const tooLate: CommandResult = {
  refusal: "timeout",
  reason: "it was out of reach for too long, and no longer knows whether the call has taken effect",
};

const faultOf = (reason: string): CommandResult => ({ refusal: "failed", reason });

function runOne(
  handlers: Partial<Handlers<CommandName>>,
  command: Command,
  member: string,
  freeBytes: number,
): CommandResult {
  const { name, args, number, records = [], isResent = false } = command;
  if (!Object.hasOwn(handlers, name)) return faultOf(`it does not know the command ${name}`);
  return handlers[name]!(args as never, { member, number, records, isResent, freeBytes } satisfies CommandContext);
}

/** Runs commands that change no stored state, until their results fill a page. The sender repeats the rest. */
export function readBatch(
  batch: Batch,
  handlers: Partial<Handlers<CommandName>>,
  limits: ReplyLimits,
): CommandResult[] {
  const results: CommandResult[] = [];
  let bytes = 0;
  for (const command of unpack<Command>(batch.commands, batch.records)) {
    if (bytes > limits.pageBytes) break;
    const freeBytes = results.length === 0 ? Number.POSITIVE_INFINITY : limits.jobMaxBytes - bytes;
    const result = runOne(handlers, command, batch.member, freeBytes);
    const resultBytes = itemBytes(result.reason ?? result.value, result.records);
    if (result.refusal === "deferred" || resultBytes > freeBytes) break;
    bytes += resultBytes;
    results.push(result);
  }
  return results;
}

/**
 * Runs commands within an entry, unless the sender's session has their results from an earlier try. It stops when the
 * reply is half full, because the next result can take a whole page, and can't be dropped and computed again.
 */
export function applyBatch(
  batch: Batch,
  handlers: Partial<Handlers<CommandName>>,
  limits: ReplyLimits,
  context: EntryContext,
): CommandResult[] {
  const { lane, member, resentForMs = 0 } = batch;
  const client = `${lane} ${member}`;
  const session = context.sessionOf(client);
  // The margin allows for the time that the request has taken, and for differences between the clocks.
  const mayBeForgotten = session === undefined && resentForMs > sessionMaxMs / 2;
  let earlier: Record<number, CommandResult> | undefined;
  // The members of a JSON object. A real object with these numbers as its keys would be slow to fill and to encode.
  const kept: string[] = [];
  const results: CommandResult[] = [];
  let last = 0;
  let bytes = 0;
  for (const command of unpack<Command>(batch.commands, batch.records)) {
    if (bytes > limits.pageBytes / 2) break;
    const { name, number } = command;
    const remembers = !repeatable.has(name);
    let result: CommandResult;
    if (remembers && session !== undefined && number <= session.last) {
      earlier ??= JSON.parse(session.results) as Record<number, CommandResult>;
      result = earlier[number] ?? {};
    } else if (remembers && mayBeForgotten && command.isResent && !alwaysRun.has(name)) result = tooLate;
    else {
      const freeBytes = results.length === 0 ? Number.POSITIVE_INFINITY : limits.jobMaxBytes - bytes;
      result = context.attempt(() => runOne(handlers, command, member, freeBytes), faultOf);
    }
    if (result.refusal === "deferred") break;
    bytes += itemBytes(result.reason ?? result.value, result.records);
    results.push(result);
    if (!remembers) continue;
    last = number;
    if (result.value !== undefined || result.refusal !== undefined) kept.push(`"${number}":${JSON.stringify(result)}`);
  }
  // A request that arrives late must not take the session back.
  if (last > (session?.last ?? 0)) context.setSession(client, { last, results: `{${kept.join()}}` });
  return results;
}

/** The reply with the results of a batch's first commands. */
export function encodeResults(results: readonly CommandResult[]): Uint8Array {
  const [heads, records] = pack(results);
  const reply: Answer<"commands"> = { ok: true, results: heads, records };
  return encodeMessage(reply);
}
