/**
 * Reads all that a replica in memory has, and imports it elsewhere. These calls name their receiver, whereas a lane would
 * send them to whichever replica leads the queue's clients.
 */
import type { Bytes } from "../../../peer/api/messages/payload.ts";
import type { ImportPlan, ImportRequest } from "../../deployment/rescue/requests.ts";
import { ExportAssembler } from "../../queue/client/export-assembler.ts";
import { importPages } from "../../queue/client/import-pages.ts";
import { repeatDelayMs } from "../../queue/group/condition.ts";
import type { Group } from "../../queue/group/group.ts";
import type { Member } from "../../queue/group/members.ts";
import { type Item, isJob, scheduleIn, shifted } from "../../queue/model/export-items.ts";
import { idOf, processOf, type QueueRecord } from "../../queue/model/records.ts";
import { pack, unpack } from "../../queue/protocol/batch.ts";
import type { Command, ExportCursor, LaneName, ResultOf } from "../../queue/protocol/commands.ts";
import { decodeMessage, encodeMessage, type Reply, type Request } from "../../queue/protocol/messages.ts";
import type { ReplicaHost } from "../replica-host.ts";
import { decodeCommand } from "../rescue/commands.ts";

/** A smaller difference between two clocks is mostly latency, and would only blur the times of the jobs. */
const skewMinMs = 1_000;
/** How long a running job waits for its worker after it was read. The workers follow only when all jobs have moved. */
const workerWaitMs = 30_000;

/** A batch of one command. */
export function requestOf(lane: LaneName, member: string, command: Command): Request<"commands"> {
  const [commands, records] = pack([command]);
  return { op: "commands", lane, member, commands, records };
}

/** The result of a batch of one command. Undefined if the replica has refused the batch, or has not answered. */
export function resultIn<Result extends object>(reply: Reply<"commands"> | undefined): Result | undefined {
  return reply?.ok ? (unpack(reply.results, reply.records)[0] as Result | undefined) : undefined;
}

/** A replica has not answered, because it has started again or stopped. */
export class InterruptedError extends Error {}

/** Sends a request to one replica. */
type Call = (request: Request<"commands">) => Promise<Reply<"commands"> | undefined>;

/** Calls this process's replica, even while that refuses the calls of clients. */
function ownCall(host: ReplicaHost, { queue, self }: Group): Call {
  return async (request) =>
    decodeMessage((await host.forward(queue, encodeMessage(request), processOf(self).id)) as Bytes);
}

/** How far the clock of a replica's queue is ahead of this machine's. @throws InterruptedError */
async function skewAt(call: Call, { self, schedule }: Group): Promise<number> {
  const result = resultIn<ResultOf<"status">>(
    await call(requestOf("status", self, { name: "status", number: 0, args: {} })),
  );
  if (result?.value === undefined) throw new InterruptedError();
  const skewMs = Math.round(result.value.now - schedule.clockMs());
  return Math.abs(skewMs) < skewMinMs ? 0 : skewMs;
}

/**
 * The entries and jobs of this process's replica, whether it leads or not.
 *
 * @param target - the replica that takes over the queue and its workers. The times are then on its clock, and otherwise
 *   on this machine's
 * @throws InterruptedError
 */
export async function* itemsAt(host: ReplicaHost, group: Group, target?: Member): AsyncGenerator<Item, void, void> {
  const call = ownCall(host, group);
  const targetSkewMs = target === undefined ? 0 : await skewAt((request) => group.call(target, request), group);
  const shiftMs = targetSkewMs - (await skewAt(call, group));
  const assembler = new ExportAssembler();
  let after: ExportCursor | undefined;
  do {
    const request = requestOf("status", group.self, { name: "export", number: 0, args: { after } });
    const result = resultIn<ResultOf<"export">>(await call(request));
    if (result?.value === undefined) throw new InterruptedError();
    after = result.value.cursor;
    const heldUntil = group.schedule.clockMs() + targetSkewMs + workerWaitMs;
    for (const item of assembler.take(result.records ?? [], after === undefined))
      yield target === undefined ? shifted(item, shiftMs) : heldIfRunning(shifted(item, shiftMs), heldUntil);
  } while (after !== undefined);
}

/**
 * An import makes a running job wait again, so another worker could start it before its own has reached the new leader.
 * That leader gives a delayed job back to the worker that says it still runs it.
 */
function heldIfRunning(item: Item, until: number): Item {
  return isJob(item) && item.state?.phase === "running" ? { ...item, state: { ...item.state, at: until } } : item;
}

/**
 * The IDs of the jobs that would be lost with these items. The next run of a schedule is left out until it is due. A
 * schedule always has one, and the application sets the schedule again when it starts.
 *
 * @param now - on the clock of the items
 */
export async function* unfinishedIn(items: AsyncIterable<Item>, now: number): AsyncGenerator<string, void, void> {
  const nextRuns = new Set<string>();
  for await (const item of items) {
    if (!isJob(item)) {
      const run = scheduleIn(item)?.run;
      if (run !== undefined) nextRuns.add(idOf(run));
      continue;
    }
    const { record, state } = item;
    const hasStarted = state !== undefined && state.attempts + state.crashes + (state.extension?.claims ?? 0) > 0;
    const isDispensable = nextRuns.has(idOf(record)) && !hasStarted && record.dueAt > now;
    if (state?.phase !== "completed" && !isDispensable) yield idOf(record);
  }
}

/** Ends the import of the histories that have lost at this replica. @returns the IDs of their unfinished jobs */
export async function unimportedAt(host: ReplicaHost, { queue, pageBytes }: Group): Promise<string[]> {
  const ask = async <Value>(request: ImportRequest): Promise<Value> =>
    JSON.parse(Buffer.from(await host.rescue(request)).toString());
  const ids = new Set<string>();
  await host.endImports();
  for (const path of await ask<string[]>({ op: "folders" })) {
    if ((await ask<ImportPlan>({ op: "plan", path })).names.length === 0) continue;
    await ask({ op: "begin", name: queue, mark: 0, pageBytes });
    for (let page = await host.rescue({ op: "page" }); page.length > 0; page = await host.rescue({ op: "page" }))
      for (const record of decodeCommand(page).records)
        if (record.type === "job") ids.add(idOf(record));
        else if (record.type === "state" && record.phase === "completed") ids.delete(idOf(record));
  }
  return [...ids];
}

/** Where an import goes, and who hears of its trouble. */
export interface ImportTarget {
  /** The leader that takes the next page. Undefined while there is none. */
  leader(): Member | undefined;
  /** A page has to wait. @param reason - the leader's, if it has given one */
  onDelay(reason: string | undefined): void;
  /** Whether the import should be given up. */
  isOver(): boolean;
}

/**
 * Imports items, and repeats each page until a leader has confirmed it. What the queue has already stays as it is. The jobs
 * have been confirmed once, so no limit refuses them, and one whose key is taken becomes doubtful.
 *
 * @param isPaused - whether the queue is paused first, so that none of the jobs starts
 * @returns the number of those doubtful jobs, or undefined if the import was given up
 */
export async function importInto(
  group: Group,
  items: AsyncIterable<Item>,
  isPaused: boolean,
  target: ImportTarget,
): Promise<number | undefined> {
  const sender = group.newProducer();
  let [number, doubtful] = [0, 0];
  const write = async (records: readonly QueueRecord[]): Promise<boolean> => {
    number++;
    for (let failures = 0; !group.changes.isEnded && !target.isOver(); failures++) {
      const command = { name: "import", number, args: { isRestore: true }, records } as const;
      const reply = await group.call(target.leader(), requestOf("change", sender, command));
      const result = resultIn<ResultOf<"import">>(reply);
      doubtful += result?.value?.doubtful ?? 0;
      if (result?.value !== undefined) return true;
      // Under the same number, the leader would only repeat its refusal.
      if (result !== undefined) number++;
      target.onDelay(reply?.ok === false ? reply.reason : result?.reason);
      await group.changes.until(target.isOver, repeatDelayMs(failures));
    }
    return false;
  };
  if (isPaused && !(await write([{ type: "pause", version: 1, isPaused }]))) return undefined;
  for await (const page of importPages(items, group)) if (!(await write(page))) return undefined;
  return doubtful;
}
