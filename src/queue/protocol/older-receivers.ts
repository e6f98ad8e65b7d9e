/** Asks a process of release 0.5 or 0.6, by translating today's request into what it knows. */

import { isDoubtful, type JobRecord, keyOf, type StateRecord } from "../model/records.js";
import { pack, unpack } from "./batch.js";
import type { AddVerdicts, ArgsOf, Command, CommandResult, OfJob } from "./commands.js";
import { lanes } from "./commands.js";
import type { Reply, Request } from "./messages.js";
import { isOlderOp, type OlderReply, type OlderRequest, whyTooOldForCall } from "./older-messages.js";

/** A process of an older release, and the way to ask it. */
export interface OlderReceiver {
  readonly format: number;
  readonly address: string;
  /** @returns undefined if there is no reply */
  ask(request: Request | OlderRequest): Promise<OlderReply | undefined>;
}

/**
 * An older leader stores no results, so the caller remembers what earlier replies have said. The key is a command's
 * arguments.
 */
const heard = new WeakMap<object, { version?: number | undefined; isApplied?: boolean | undefined }>();

/** Sends a request to an older process, and translates its reply. @returns undefined if there is no reply */
export async function askOlder(request: Request, to: OlderReceiver): Promise<Reply | undefined> {
  // An older replica does not vote: its copy has no history, and it grants no lease.
  if (request.op === "vote") return { ok: true, history: [], leases: [] };
  if (request.op !== "commands") return (await to.ask(request)) as Reply | undefined;
  const commands = unpack<Command>(request.commands, request.records);
  const first = commands[0]!;
  if (to.format === 1 && (!isOlderOp(first.name) || first.name === "export" || first.name === "import"))
    return answerOf({ refusal: "failed", reason: whyTooOldForCall(to.address) });
  // An older leader knows no bulks, so the sender must begin again with plain adds.
  if (first.name !== "add" && lanes[first.name] === "add") return answerOf({ refusal: "missing" });
  if (isOlderOp(first.name)) return askAlone(first.name, first, request.mayConfirm === true, to);
  const end = commands.findIndex(({ name }) => isOlderOp(name));
  const [heads, records] = pack(end < 0 ? commands : commands.slice(0, end));
  return (await to.ask({ ...request, commands: heads, records })) as Reply | undefined;
}

function answerOf(result: CommandResult, { awaits }: Pick<OlderReply, "awaits"> = {}): Reply<"commands"> {
  const [results, records] = pack([result]);
  return { ok: true, results, records, awaits };
}

async function askAlone(
  op: OlderRequest["op"],
  command: Command,
  isFirstTry: boolean,
  to: OlderReceiver,
): Promise<Reply<"commands"> | undefined> {
  const { args } = command;
  if (!heard.has(args)) heard.set(args, {});
  const earlier = heard.get(args)!;
  const reply = await to.ask(requestOf(op, command, isFirstTry, to));
  if (reply === undefined) return undefined;
  // The next leader may find that its predecessor has already made the change.
  earlier.isApplied ||= reply.isApplied;
  if (!reply.ok) return { ok: false, reason: reply.reason, isApplied: reply.isApplied === true };
  if (reply.version === undefined)
    return answerOf(resultOf(op, command, { ...reply, isApplied: earlier.isApplied }, to), reply);
  earlier.version = reply.version;
  return askAlone(op, command, isFirstTry, to);
}

/** Release 0.5 can't store a job that has a key or further settings. */
const isTooNew = (job: JobRecord, { format }: OlderReceiver): boolean => format === 1 && job.key !== undefined;

function requestOf(
  op: OlderRequest["op"],
  { args, records = [], isResent }: Command,
  isFirstTry: boolean,
  to: OlderReceiver,
): OlderRequest {
  if (op === "add") {
    const jobs = (records as JobRecord[]).filter((job) => !isTooNew(job, to));
    return { op, records: jobs, resent: isResent ? jobs.map(({ seq }) => seq) : [], isFirstTry };
  }
  if (op !== "retry" && op !== "remove") return { op, ...args, records } as OlderRequest;
  const { job } = args as OfJob;
  return { op, name: job, key: keyOf(job), version: heard.get(args)!.version };
}

function resultOf(op: OlderRequest["op"], command: Command, reply: OlderReply, to: OlderReceiver): CommandResult {
  const { reason, outdated, records = [], now } = reply;
  switch (op) {
    case "add":
      return { value: verdictsOf(command.records as JobRecord[], reply, to) };
    case "retry":
    case "remove":
      return reason === undefined ? { value: reply.isApplied === true } : { refusal: "failed", reason };
    case "pause":
    case "resume":
      return {};
    case "status":
      return { value: { status: { ...reply.status, format: to.format }, now } };
    case "failed": {
      const last = records.at(-1) as StateRecord;
      const cursor = reply.hasMore
        ? { producer: last.producer, seq: last.seq, at: last.at, until: reply.until }
        : undefined;
      const { doubtful } = command.args as ArgsOf<"failed">;
      // Release 0.5 lists both kinds together. Each job is followed by its state.
      return {
        value: { cursor, now },
        records: records.filter((_, i) => isDoubtful(records[i | 1] as StateRecord) === doubtful),
      };
    }
    case "export":
      return { value: { cursor: reply.cursor }, records };
    case "import":
      return outdated === undefined
        ? { value: { imported: reply.imported, whyFull: reason } }
        : { refusal: "failed", reason: outdated };
  }
}

function verdictsOf(jobs: readonly JobRecord[], reply: OlderReply, to: OlderReceiver): AddVerdicts {
  const refused: AddVerdicts["refused"] = {};
  for (const job of jobs) {
    const id = reply.refused?.[job.seq];
    const isOutdated = isTooNew(job, to) || (id === "" && job.key !== undefined && reply.outdated !== undefined);
    if (isOutdated || id !== undefined) refused[job.seq] = id ? { id } : { error: isOutdated ? "failed" : "busy" };
  }
  const reasons = { busy: reply.reason, failed: reply.outdated ?? whyTooOldForCall(to.address) };
  return { refused, duplicates: { ...reply.duplicates }, reasons };
}
