/** The methods with which BullMQ adds, changes and removes jobs. */
import type { IQueueBackend, JobJson } from "bullmq";
import { type ArgsOf, attributeRecords, checkedPriority, sweep } from "../../durable/queue/internal.ts";
import { choice } from "../../peer/api/options/option-names.ts";
import { CallOrder } from "./call-order.ts";
import type { Connection } from "./connection.ts";
import { mustSucceed, parentError } from "./errors.ts";
import { emitEvent } from "./events.ts";
import { type FlowAdder, type FlowJob, type FlowResult, tooManyChildrenError } from "./flow-adder.ts";
import type { Sibling } from "./siblings.ts";
import { clampedInteger, durationOf, recordOf, selections } from "./translate.ts";

type Methods =
  | "addJob"
  | "addJobs"
  | "updateData"
  | "updateProgress"
  | "addLog"
  | "clearLogs"
  | "changeDelay"
  | "changePriority"
  | "promote"
  | "promoteJobs"
  | "retryFinishedJob"
  | "retryFinishedJobs"
  | "remove"
  | "drain"
  | "cleanJobsByState"
  | "removeDeduplicationKey"
  | "deleteDeduplicationKey";

/**
 * Builds the methods that add, change and remove jobs. Adds and removals keep their order: see {@link CallOrder}.
 *
 * @param isWorker - a worker changes the data, progress and logs of its jobs with {@link Connection.sendForJob}
 */
export function changing(
  connection: Connection,
  adder: FlowAdder,
  isWorker: boolean,
): Pick<IQueueBackend, Methods> & Pick<Sibling, "addFlow"> {
  const { send } = connection;
  const sendNote = isWorker ? connection.sendForJob : send;

  async function sweepAll(args: ArgsOf<"sweep">): Promise<string[]> {
    const all: string[] = [];
    for await (const names of sweep(send, args)) all.push(...names);
    return all;
  }

  const methods: Pick<IQueueBackend, Methods> = {
    addJob: (job: JobJson, jobId) =>
      connection.change("add", ({ endpoint: { client, group } }, owner) =>
        client.add(owner, recordOf(job, jobId, group, connection.clock.now()), {}, "name"),
      ),

    addJobs: (entries, onJobAdded) =>
      connection.change("addBulk", async ({ endpoint: { client, group } }, owner) => {
        const now = connection.clock.now();
        // Only a parent refuses single jobs.
        const ids = (await client.addBulk(
          owner,
          entries.map(({ job, jobId }) => recordOf(job, jobId, group, now)),
          () => connection.deadline.progressed(),
        )) as string[];
        for (const [index, id] of ids.entries()) onJobAdded?.(index, id);
        return ids;
      }),

    async updateData({ id }, data) {
      const payload = Buffer.from(JSON.stringify(data) ?? "").toString("latin1");
      mustSucceed(
        (await sendNote("update", { job: String(id) }, attributeRecords({ payload }))).refusal,
        id!,
        "updateData",
      );
    },

    async updateProgress(jobId, value) {
      const records = attributeRecords({ progress: JSON.stringify(value) ?? "null" });
      mustSucceed((await sendNote("annotate", { job: String(jobId) }, records)).refusal, jobId, "updateProgress");
    },

    async addLog(jobId, line, keepLogs) {
      const keep = keepLogs ? clampedInteger("keepLogs", keepLogs) : undefined;
      const { value, refusal } = await sendNote(
        "log",
        { job: String(jobId), keep },
        attributeRecords({ line: String(line) }),
      );
      mustSucceed(refusal, jobId, "addLog");
      // There is no count if later lines displaced this one before it was stored.
      return value ?? 0;
    },

    async clearLogs(jobId, keepLogs) {
      await sendNote("log", { job: String(jobId), keep: clampedInteger("keepLogs", keepLogs ?? 0) });
    },

    async changeDelay(jobId, delay) {
      const { refusal } = await send("update", {
        job: String(jobId),
        from: "delayed",
        delayMs: durationOf("delay", delay),
        staysDelayed: true,
      });
      mustSucceed(refusal, jobId, "changeDelay", "delayed");
    },

    async changePriority(jobId, priority = 0, lifo = false) {
      const { refusal } = await send("update", {
        job: String(jobId),
        priority: checkedPriority(priority),
        place: lifo ? "first" : "last",
      });
      mustSucceed(refusal, jobId, "changePriority");
    },

    async promote(jobId) {
      const { refusal } = await send("update", { job: String(jobId), from: "delayed", delayMs: 0 });
      mustSucceed(refusal && "wrong-state", jobId, "promote", "delayed");
    },

    // BullMQ repeats this method and the next until they return the cursor 0. Both finish in one call.
    async promoteJobs() {
      await sweepAll({ selection: selections.get("delayed")!, action: "promote" });
      return 0;
    },

    async retryFinishedJobs(state = "failed", _count = 0, before = undefined) {
      await sweepAll({
        selection: { state: choice("state", state, ["failed", "completed"]) },
        action: "rerun",
        before: before && clampedInteger("timestamp", before),
      });
      return 0;
    },

    async retryFinishedJob({ id, opts }, from, { resetAttemptsMade = false, resetAttemptsStarted = false } = {}) {
      choice("state", from, ["failed", "completed"]);
      const args = {
        job: String(id),
        from,
        isLifo: Boolean(opts.lifo),
        isFirst: Boolean(opts.lifo) && !opts.priority,
        resetsAttempts: resetAttemptsMade,
        resetsClaims: resetAttemptsStarted,
      };
      mustSucceed((await send("rerun", args)).refusal, id!, "reprocessJob", from);
    },

    async remove(jobId, removesChildren) {
      const args = { job: String(jobId), withChildren: Boolean(removesChildren) };
      let { value: hasMore, refusal } = await send("removeIdle", args);
      while (hasMore) ({ value: hasMore, refusal } = await send("removeIdle", args));
      if (refusal === "scheduled") mustSucceed(refusal, jobId, "removeJob");
      return refusal === "claimed" ? 0 : 1;
    },

    async drain(withDelayed) {
      // Delayed jobs go first, so that a job that becomes due between the two sweeps is not missed.
      if (withDelayed) await sweepAll({ selection: selections.get("delayed")!, action: "remove" });
      await sweepAll({ selection: { state: "waiting" }, action: "remove" });
    },

    async cleanJobsByState(state, timestamp, limit = 0) {
      const selection = selections.get(state);
      const bounds = {
        before: clampedInteger("grace", timestamp, Number.MIN_SAFE_INTEGER),
        limit: clampedInteger("limit", limit) || undefined,
      };
      const names = selection === undefined ? [] : await sweepAll({ selection, action: "removeIdle", ...bounds });
      await emitEvent(connection, { event: "cleaned", count: names.length });
      return selection === selections.get("wait") || state === "active" ? names.reverse() : names;
    },

    removeDeduplicationKey: async (id, holder) =>
      Number((await send("releaseDedupeKey", { dedupeKey: String(id), holder })).value),
    deleteDeduplicationKey: async (id) => Number((await send("releaseDedupeKey", { dedupeKey: String(id) })).value),
  };

  const order = new CallOrder(connection);
  const [addJob, addJobs] = [order.of("add", methods.addJob), order.of("add", methods.addJobs)];
  const addLinked = async (jobs: readonly FlowJob[], isWhole: boolean): Promise<FlowResult[]> =>
    order.of(adder.isReadyFor(jobs) ? "add" : "open", () => adder.add(jobs, isWhole))();

  /** As on Redis, the other jobs are added even if a parent refuses one. */
  async function addChildren(
    entries: readonly Omit<FlowJob, "plainName">[],
    onAdded?: (index: number, id: string) => void,
  ) {
    const results = await addLinked(
      entries.map((entry) => ({ ...entry, plainName: connection.plainName })),
      false,
    );
    for (const [index, result] of results.entries()) if (typeof result === "string") onAdded?.(index, result);
    return results.map((result, index) => {
      if (typeof result === "string") return result;
      const { parentKey } = entries[index]!.job;
      throw result.refusal === "full-parent"
        ? tooManyChildrenError(parentKey!)
        : parentError(result.refusal, parentKey, "addJob");
    });
  }

  return {
    ...methods,
    addJob: (job, jobId) => (job.parent ? addChildren([{ job, jobId }]).then(([id]) => id!) : addJob(job, jobId)),
    addJobs: (entries, onAdded) => (entries.some(({ job }) => job.parent) ? addChildren : addJobs)(entries, onAdded),
    addFlow: (jobs) => addLinked(jobs, true),
    remove: order.of("remove", methods.remove),
    drain: order.of("remove", methods.drain),
    cleanJobsByState: order.of("remove", methods.cleanJobsByState),
    removeDeduplicationKey: order.of("remove", methods.removeDeduplicationKey),
    deleteDeduplicationKey: order.of("remove", methods.deleteDeduplicationKey),
  };
}
