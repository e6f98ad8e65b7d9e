/** The methods with which BullMQ reads and changes the children of a job. `flow-adder.ts` adds them. */
import type { IQueueBackend, JobJson } from "bullmq";
import {
  type AttributeRecord,
  attributeRecords,
  type Child,
  type ChildState,
  childAttribute,
  childStates,
  decodeChild,
  encodeChild,
  viewsOf,
} from "../../durable/queue/internal.ts";
import type { Connection } from "./connection.ts";
import { mustSucceed, parentError } from "./errors.ts";
import { addressesOf, keyOfAddress, parseNodeKey, plainNameOf } from "./flow-keys.ts";
import { clampedInteger, jobJsonOf } from "./translate.ts";

type Methods =
  | "removeChildDependency"
  | "removeUnprocessedChildren"
  | "getDependencies"
  | "getDependencyCounts"
  | "getProcessedChildrenValues"
  | "getIgnoredChildrenFailures"
  | "paginate"
  | "parseNodeKey";

/** A child that has finished, as `moveQueue` gives it to the copy of its parent. */
export interface FinishedChild extends Pick<Child, "state" | "value"> {
  /** The `qualifiedName` of its queue. */
  readonly queueKey: string;
  readonly id: string;
}

/** The method beyond BullMQ's interface, for `moveQueue`. */
export interface MoveWrites {
  /** If one of the children has failed, the job must fail too. */
  restoreChildren(jobId: string, children: readonly FinishedChild[]): Promise<void>;
}

/** Some children in one state. `cursor` continues after them, and is 0 at the end. */
interface Page {
  readonly children: Child[];
  readonly cursor: number;
  readonly total: number;
}

/** BullMQ's default for a page of `getDependencies`. */
const defaultCount = 20;

const cursorNames = {
  unprocessed: "nextUnprocessedCursor",
  processed: "nextProcessedCursor",
  ignored: "nextIgnoredCursor",
  failed: "nextFailedCursor",
} as const;

/** Builds the methods. @param isWorker - a running job's reads wait as long as its changes do */
export function flows(
  connection: Connection,
  connectionOf: (plainName: string) => Connection,
  isWorker: boolean,
): Pick<IQueueBackend, Methods> & MoveWrites {
  const send = isWorker ? connection.sendForJob : connection.send;
  const keyOf = (child: Child): string => keyOfAddress(child, connection);
  const resultOf = ({ value }: Child): string => value || "null";

  async function read(jobId: string, state: ChildState, count = Number.MAX_SAFE_INTEGER, cursor = 0, offset = 0) {
    const children: Child[] = [];
    for (let after = cursor; ;) {
      const args = { job: String(jobId), state, after, offset: children.length === 0 ? offset : 0 };
      const { value, records = [] } = await send("children", { ...args, limit: count - children.length });
      for (const record of records as AttributeRecord[]) {
        children.push(decodeChild(record));
        after = record.version;
      }
      const total = value!.counts[childStates.indexOf(state)]!;
      if (!value!.hasMore || children.length === count) return { children, total, cursor: value!.hasMore ? after : 0 };
    }
  }

  function byKey<Value>({ children }: Page, shown: (child: Child) => Value): Record<string, Value> {
    return Object.fromEntries(children.map((child) => [keyOf(child), shown(child)]));
  }

  function shownAs(state: ChildState, page: Page): unknown {
    if (state === "processed") return byKey(page, (child) => JSON.parse(resultOf(child)));
    return state === "ignored" ? byKey(page, ({ value }) => value) : page.children.map(keyOf);
  }

  async function jobOf(child: Child): Promise<JobJson[]> {
    const other = connectionOf(plainNameOf(child, connection));
    const { value, records } = await other.send("get", { job: child.job });
    return value === undefined ? [] : [jobJsonOf(viewsOf(records)[0]!, value.state, other)];
  }

  /** The address of a job in a queue that may not be open yet. */
  async function addressOf(queueKey: string, id: string): Promise<{ queue: string; job: string }> {
    if (queueKey === connection.plainName) return addressesOf(queueKey, id, connection)[0]!;
    return { queue: await connectionOf(queueKey).change("add", async ({ endpoint }) => endpoint.group.queue), job: id };
  }

  return {
    parseNodeKey,
    getProcessedChildrenValues: async (jobId) => byKey(await read(jobId, "processed"), resultOf),
    getIgnoredChildrenFailures: async (jobId) => byKey(await read(jobId, "ignored"), ({ value }) => value),

    // The first pages travel in one request, so a child that finishes meanwhile is in exactly one of them.
    async getDependencies(jobId, options) {
      const isPaged = childStates.some((state) => options[state]);
      const states = childStates.filter((state) => !isPaged || options[state]);
      const fields = states.map(async (state) => {
        if (!isPaged) return { [state]: shownAs(state, await read(jobId, state)) };
        const { count = defaultCount, cursor = 0 } = options[state]!;
        const page = await read(jobId, state, clampedInteger("count", count, 1), clampedInteger("cursor", cursor));
        return { [state]: shownAs(state, page), [cursorNames[state]]: page.cursor };
      });
      return Object.assign({}, ...(await Promise.all(fields)));
    },

    async getDependencyCounts(jobId, types) {
      const { counts } = (await send("children", { job: String(jobId), state: "unprocessed", limit: 0 })).value!;
      return types.map((type) => counts[childStates.indexOf(type as ChildState)] ?? 0);
    },

    async paginate(key, { start, end, fetchJobs }) {
      const colon = key.lastIndexOf(":");
      const state = key.endsWith(":processed") ? "processed" : "unprocessed";
      const first = clampedInteger("start", start);
      const count = end < 0 ? undefined : Math.max(0, clampedInteger("end", end) - first + 1);
      const page = await read(key.slice(connection.plainName.length + 1, colon), state, count, 0, first);
      const items = page.children.map((child) =>
        state === "processed" ? { id: keyOf(child), v: JSON.parse(resultOf(child)) } : { id: keyOf(child) },
      );
      const jobs = fetchJobs ? (await Promise.all(page.children.map(jobOf))).flat() : [];
      return { cursor: String(page.cursor), items, total: page.total, jobs };
    },

    async removeChildDependency(jobId, parentKey) {
      const { value, refusal } = await send("leaveParent", { job: String(jobId) });
      mustSucceed(refusal, jobId, "removeChildDependency");
      if (value === "no-parent" || !parentKey) throw parentError("no-parent", parentKey, "removeChildDependency");
      return value === "left";
    },

    async removeUnprocessedChildren(jobId) {
      let after: number | undefined;
      do after = (await send("removeChildren", { job: String(jobId), after })).value;
      while (after !== undefined);
    },

    async restoreChildren(job, children) {
      const addresses = await Promise.all(children.map(({ queueKey, id }) => addressOf(queueKey, id)));
      const values = children.map(({ state, value }, index) => encodeChild({ ...addresses[index]!, state, value }));
      const failed = addresses[children.findLastIndex(({ state }) => state === "failed")];
      await Promise.all([
        ...values.map((value) => send("restoreChildren", { job }, attributeRecords({ [childAttribute]: value }))),
        failed && send("annotate", { job }, attributeRecords({ failedChild: JSON.stringify(failed) })),
      ]);
    },
  };
}
