/** Answers a process of release 0.5 or 0.6, by translating its request into today's. */
import { idOf, type StateRecord } from "../model/records.js";
import { pack, unpack } from "./batch.js";
import { type ArgsOf, type Command, type CommandName, type CommandResult, lanes, type ResultOf } from "./commands.js";
import { decodeMessage, encodeMessage, type Reply, type Request, refusal, type StreamPosition } from "./messages.js";
import { isOlderOp, type OlderReply, type OlderRequest } from "./older-messages.js";

type Respond = (request: Request) => Reply | Promise<Reply>;

/** The payload of the reply to an older request. */
export async function answerOlder(payload: Buffer, respond: Respond): Promise<Uint8Array> {
  const request = decodeMessage<Request | OlderRequest>(payload);
  if (request === undefined) return encodeMessage(refusal, 1);
  if (!isOlderOp(request.op)) return encodeMessage(await respond(todaysRequest(request as Request)), 2);
  // The request does not show whether 0.5 or 0.6 has sent it, and both can read the failed jobs in format 1.
  return encodeMessage(await runAsCommand(request as OlderRequest, respond), request.op === "failed" ? 1 : 2);
}

function todaysRequest(request: Request): Request {
  if (request.op === "open") return { ...request, skipsVote: true };
  if (request.op !== "append") return request;
  const { records = [] } = request;
  // An older leader keeps no history, so whatever it appends makes this copy's history untrue.
  return { ...request, isStandby: records[0]?.type === "clear", records: [{ type: "history", spans: [] }, ...records] };
}

async function runAsCommand(request: OlderRequest, respond: Respond): Promise<OlderReply> {
  /** The command has no sender, so the leader keeps no result for it. */
  async function run<Name extends CommandName>(
    name: Name,
    args: ArgsOf<Name>,
    replyOf: (result: ResultOf<Name>, awaits: StreamPosition | undefined) => Omit<OlderReply, "ok">,
  ): Promise<OlderReply> {
    const isResent = request.op === "add" && request.resent.length > 0;
    const [commands, records] = pack<Command>([{ name, number: 0, args, records: request.records, isResent }]);
    const mayConfirm = request.op === "add" && request.isFirstTry;
    const reply = (await respond({
      op: "commands",
      lane: lanes[name],
      member: "",
      commands,
      records,
      mayConfirm,
    })) as Reply<"commands">;
    if (!reply.ok) return reply;
    const [result] = unpack<CommandResult>(reply.results, reply.records);
    return { ok: true, ...replyOf(result as ResultOf<Name>, reply.awaits) };
  }

  switch (request.op) {
    case "add":
      return run("add", {}, ({ value }, awaits) => ({
        isApplied: true,
        refused: Object.fromEntries(
          Object.entries(value?.refused ?? {}).map(([seq, one]) => [seq, "id" in one ? one.id : ""]),
        ),
        duplicates: value?.duplicates,
        reason: value?.reasons.busy,
        awaits,
      }));
    case "retry": {
      const job = request.name ?? idOf(request.key);
      if (request.version !== undefined)
        return run("retry", { job, unlessRetriedSince: request.version }, ({ value }) => ({ isApplied: value }));
      return run("get", { job }, ({ value, records }) =>
        value?.state === "failed" || value?.state === "doubtful"
          ? { version: (records![1] as StateRecord).version }
          : {},
      );
    }
    case "remove":
      return run("remove", { job: request.name ?? idOf(request.key) }, ({ value, reason }) => ({
        isApplied: value,
        reason,
      }));
    case "pause":
    case "resume":
      return run(request.op, {}, () => ({}));
    case "status":
      return run("status", {}, ({ value }) => ({ ...value!, canTransfer: true }));
    case "failed":
      return run("failed", { cursor: request.cursor, doubtful: request.doubtful === true }, ({ value, records }) => ({
        records,
        hasMore: value!.cursor !== undefined,
        until: value!.cursor?.until,
        now: value!.now,
      }));
    case "export":
      return run("export", { after: request.after }, ({ value, records }) => ({ records, cursor: value!.cursor }));
    case "import":
      return run("import", {}, ({ value }) => ({ isApplied: true, imported: value!.imported, reason: value!.whyFull }));
  }
}
