/** The calls that BullMQ has made to its backend, as a history records them. The checks of this workload read these. */
import type { History, LineOf, ProcessRecord } from "../common/history.ts";
import type { BullCall, FlowNode } from "./plan.ts";

/** The calls that a worker makes by itself. `reclaim` is the stalled check, and `advance` plans a scheduler's next run. */
export const workerKinds = ["claim", "finish", "renew", "reclaim", "advance"] as const;

/** The arguments of a call. */
export interface Request {
  readonly kind: BullCall["kind"] | (typeof workerKinds)[number] | "runParent";
  readonly flow?: FlowNode;
  /** The ID of the job, or the name of the scheduler. */
  readonly key?: string;
  /** Identifies an `add`, because several may use one ID. The job's data carries it. */
  readonly label?: string;
  readonly token?: string | undefined;
  readonly delayMs?: number | undefined;
  readonly everyMs?: number | undefined;
  /** Where `finish` moves the job. `removed` is a success with `removeOnComplete`. */
  readonly destination?: "completed" | "removed" | "failed" | "waiting" | "delayed";
  readonly result?: string;
}

/** What `get` or `claim` shows of a job. */
export interface JobView {
  readonly id: string;
  readonly label: string;
  readonly attemptsMade: number;
  /** Only from `get`, which does not tell the other states apart. */
  readonly finished?: "completed" | "failed" | undefined;
  readonly result?: string | undefined;
}

/** What a job knows of its children, by their IDs. Only `readFlow` shows its own state and result. */
export interface FlowView {
  readonly results: Readonly<Record<string, unknown>>;
  readonly failures: readonly string[];
  readonly unprocessed: readonly string[];
  readonly state?: string;
  readonly result?: unknown;
}

/** The run of a scheduler. */
export interface Run {
  readonly scheduler: string;
  /** The time in its ID, counted from the start of the history. */
  readonly dueAtMs: number;
}

/** The result of a call. */
export interface Answer {
  /** Whether it has changed nothing, because the job or the scheduler was missing, locked or in another state. */
  readonly isRefused?: boolean;
  /** Whether the refusal says that there is no such job. */
  readonly isMissing?: boolean;
  readonly view?: JobView | undefined;
  /** The run that it has claimed or planned. */
  readonly run?: Run | undefined;
  /** The jobs of a flow that exist, by ID. */
  readonly jobs?: Readonly<Record<string, FlowView>>;
}

/** One call. */
export interface Operation extends Request {
  readonly name: string;
  readonly caller: ProcessRecord;
  readonly called: LineOf<"called">;
  readonly settled: LineOf<"settled"> | undefined;
  /** Undefined if the call has failed or never settled. It may then take effect at any later time, or never. */
  readonly answer: Answer | undefined;
}

/** A call that has its result. */
export interface Confirmed extends Operation {
  readonly settled: LineOf<"settled">;
  readonly answer: Answer;
}

/** All calls, in the order in which they were made. A `claim` gets the `key` of its job. */
export function operationsOf({ calls }: History): Operation[] {
  return Array.from(calls.values(), ({ name, plan, caller, called, settled }) => {
    const { answer } = (settled ?? {}) as { answer?: Answer };
    return {
      ...(plan as Request),
      ...(answer?.view && { key: answer.view.id }),
      name,
      caller,
      called,
      settled,
      answer,
    };
  });
}

/** Whether a call has its result. */
export function isConfirmed(operation: Operation): operation is Confirmed {
  return operation.answer !== undefined;
}

/** The calls of these kinds, by their job or scheduler. */
export function byKey(history: History, ...kinds: readonly Request["kind"][]): Map<string, Operation[]> {
  const groups = new Map<string, Operation[]>();
  for (const operation of operationsOf(history)) {
    const { kind, key } = operation;
    if (key === undefined || !kinds.includes(kind)) continue;
    if (!groups.has(key)) groups.set(key, []);
    groups.get(key)!.push(operation);
  }
  return groups;
}
