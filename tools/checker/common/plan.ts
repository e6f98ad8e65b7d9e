/** A plan describes one run of the checker: a deployment, its workload and its faults. It is plain JSON. */

import type { JobListState, QueueSettings } from "../../../src/durable/queue/types.ts";
import type { Overflow } from "../../../src/peer/api/subscribe/message-buffer.ts";
import type { PeerTuning } from "../../../src/protocol/core/config.ts";

/** The ways to send a message. `live` is `publish` with `retain: false`, and `enqueue-to` has a receiver. */
export const messageKinds = ["publish", "live", "enqueue", "send", "enqueue-to"] as const;
/** The calls that a handler answers. */
export const requestKinds = ["request", "stream", "ask", "job"] as const;
/** The writes to shared maps. Each is followed by `flush`. */
export const writeKinds = ["set", "delete", "track", "untrack"] as const;
/**
 * The methods of a durable queue. Without a key, `retry` takes each failed job, `update` each delayed one, and `remove`
 * the latest job of its process. `configure` stores the plan's settings and the call's, `completed` and `delayed`
 * list those jobs, and `key` also names a schedule. `update` changes the payload if it has `bytes`. `recover`
 * is an operator's `recoverQueue`.
 */
export type QueueKind =
  | "add"
  | "retry"
  | "remove"
  | "pause"
  | "resume"
  | "failed"
  | "completed"
  | "delayed"
  | "get"
  | "update"
  | "purge"
  | "count"
  | "settings"
  | "configure"
  | "schedule"
  | "unschedule"
  | "schedules"
  | "recover";

/** The methods of a store besides `get`, `set` and `delete`. `keys/plan.ts` has their options. */
export type KeyKind = "increment" | "list" | "lock";

/**
 * `poll` awaits a method in a loop for `waitMs`: the one that `key` names, or any. `reload` replaces the worker and a
 * listener, as a hot reload does.
 */
export type CallKind =
  (typeof messageKinds | typeof requestKinds | typeof writeKinds)[number] | QueueKind | KeyKind | "poll" | "reload";

/** What the handler of a call does, in this order. By default it returns at once. */
export interface Script {
  /** Blocks the event loop. */
  readonly computeMs?: number;
  /** Awaits a timer. */
  readonly waitMs?: number;
  /** Sends this many messages to the caller, and awaits them. */
  readonly sendsFirst?: number;
  /** Kills its process. */
  readonly crashes?: boolean;
  /** Throws in this many attempts. */
  readonly throws?: number;
  /** Throws an `AnswerError`. */
  readonly refuses?: boolean;
  /** The length of a stream. Default: endless. */
  readonly pieces?: number;
  /** The size of the result, or of each chunk of a stream. */
  readonly resultBytes?: number;
}

/** One use of the API. The optional fields that are not explained are the API's options of the same name. */
export interface Call extends Script {
  readonly kind: CallKind;
  /** Repeats the call without awaiting it. Default: 1. */
  readonly times?: number;
  /** The size of the payload. Default: 0. */
  readonly bytes?: number;
  /** The topic of a message. Default: its kind. */
  readonly topic?: string;
  /** The receiver's slot. */
  readonly to?: number;
  /** The reader of a stream breaks after `reads` chunks, and waits `readMs` after each. */
  readonly reads?: number;
  readonly readMs?: number;
  readonly key?: string;
  readonly attempts?: number;
  readonly retry?: boolean;
  readonly timeoutMs?: number;
  readonly inParts?: boolean;
  readonly allowAlone?: boolean;
  readonly delayMs?: number;
  readonly priority?: number;
  readonly dedupeKey?: string;
  readonly replace?: boolean;
  readonly maxCrashes?: number;
  readonly state?: JobListState;
  readonly limit?: number;
  readonly settings?: QueueSettings;
  /** The option `waitMs` of a queue's call. */
  readonly callTimeoutMs?: number;
  readonly everyMs?: number;
  /** Whether `everyMs` is given as a cron expression. It must then divide a minute into whole seconds. */
  readonly isCron?: boolean;
  /** The first backoff of a queue's job. It doubles twice at most. */
  readonly backoffMs?: number;
}

/** The calls of a stage run concurrently. The next stage starts when they have settled. */
export type Stages = readonly (readonly Call[])[];

/** How a step ends a process: by a kill, by `drain` or by `close`. */
export type Ending = "crash" | "drain" | "close";

/**
 * What happens to a data directory between two processes. After `power-loss`, only a part of the unsynced writes
 * remains, and after `zero-filled`, zeros stand for the rest. `stale` restores the last `backup`, and is `wiped` without
 * one. The last two strike each queue file.
 */
export type DiskFault = "power-loss" | "zero-filled" | "stale" | "wiped" | "bit-flip" | "truncated";

/**
 * A temporary fault of a slot's machine. `freeze` stops the process, and `suspend` its kernel too. `partition` separates
 * it from the `others`, and `cut` only drops what they send to it. `reset` breaks its connections. `clock` sets its
 * clock wrong until the fault ends. `skip` moves the clocks of all machines for good, as if they had slept that long.
 * `delete` removes its data directory. `reset-pipes` closes the sockets of its short path, with what they carry.
 */
export type Outage = {
  readonly slot: number;
  readonly forMs: number;
  /** How often the outage recurs in the middle of its recovery, just as a peer has had the event `alive`. */
  readonly relapses?: number;
} & (
  | { readonly do: "freeze" | "suspend" | "reset" | "full-disk" | "delete" | "reset-pipes" }
  | { readonly do: "partition" | "cut"; readonly others: readonly number[] }
  | { readonly do: "bandwidth"; readonly bytesPerS: number }
  | { readonly do: "loss"; readonly rate: number }
  | { readonly do: "clock" | "skip"; readonly byMs: number }
);

/** Each step includes its own recovery, so any subset of the steps is a valid plan. */
export type Step = { readonly atMs: number; readonly slot: number } & (
  | { readonly do: "calls"; readonly stages: Stages }
  /**
   * Ends the slot's process. Its successor starts after `downMs`. A successor that reuses the address, the identity or
   * a data directory also waits for the exit.
   */
  | { readonly do: Ending; readonly downMs: number; readonly disk?: DiskFault }
  /** Drains the slot's process, and starts no other. Unless another slot mounts its volume, that is deleted. */
  | { readonly do: "retire" }
  /** Drains the processes of two slots. Each successor mounts the other's volume. */
  | { readonly do: "swap"; readonly other: number }
  /** Copies the data directory. */
  | { readonly do: "backup" }
  | Outage
);

/** A `subscribe` loop with a small buffer. The fields that are not explained are the options of the same name. */
export interface Loop {
  readonly overflow: Overflow;
  readonly bufferMax?: number;
  readonly bufferMaxBytes?: number;
  /** The only topic that the loop reads, unless its slot names one. Default: all. */
  readonly kind?: (typeof messageKinds)[number];
  /** How long the loop's body awaits a timer. By default the loop is always idle. */
  readonly waitMs?: number;
}

/**
 * A replica of the deployment. A supervisor keeps one process running in the slot, and the fields describe each of
 * these processes.
 */
export interface Slot {
  /** The concurrency of its worker. With 0 it neither works nor answers. */
  readonly concurrency: number;
  readonly startMs?: number;
  /** Whether each start takes another port. Ignored for a contact. */
  readonly changesAddress?: boolean;
  readonly keepsIdentity?: boolean;
  readonly isBehindNat?: boolean;
  /** The option `maxPauseMs` of its peer. */
  readonly maxPauseMs?: number;
  /** The option `zone` of its peer. */
  readonly zone?: string;
  /** The only topic of messages that it subscribes to. Default: all. */
  readonly topic?: string;
  /** A third reader, besides the listener and the loop with an unlimited buffer. */
  readonly loop?: Loop;
  /** The bandwidth of its uplink, and of each connection to it, for the whole run. */
  readonly bytesPerS?: number;
  /** Where it stores the queue's jobs. Default: it is not one of the queue's replicas. */
  readonly store?: "memory" | "directory";
  /** How long a sync of its disk takes. */
  readonly syncMs?: number;
  /** With a queue: the slots that it names in `peers`, instead of the plan's seeds and contacts. */
  readonly peers?: readonly number[];
  /** With a queue: processes that start before this time have no seeds or peers, and listen on an unknown port. */
  readonly aloneUntilMs?: number;
  /** Until this time, its application uses only another queue. */
  readonly opensAtMs?: number;
  /** The slot whose volume it mounts, once that is unused. Needs `isBystander`. Default: its own. */
  readonly volume?: number;
  /** Whether the process is alone in another network, where it stores a queue on its volume. Needs `isBystander`. */
  readonly isForeign?: boolean;
  /** Its own options for the queue, where they differ from the plan's. */
  readonly queue?: Plan["queue"];
  /** The timeout of its drain. Default: the peer's. */
  readonly drainMs?: number;
  readonly clockAheadMs?: number;
  /** Whether it subscribes to no message, and takes no part in the queue. */
  readonly isBystander?: boolean;
  /**
   * It sends that many `messages` to each member that joins, and listens for its own after `listenMs`, if ever. With
   * `hadListener`, an earlier listener has ended at its start.
   */
  readonly handoff?: { readonly messages: number; readonly listenMs?: number; readonly hadListener?: boolean };
  /** What it advertises instead of its address: a container's private one, or that of another slot. Simulator only. */
  readonly advertises?: "private" | number;
}

/** One run. Times are milliseconds from its start. */
export interface Plan {
  readonly randomSeed: number;
  readonly latencyMaxMs: number;
  /** The bandwidth of each uplink outside of outages. Default: unlimited. */
  readonly bytesPerS?: number;
  /** The option `history.retainedMaxBytes` of all peers. A low limit is reached with little traffic. */
  readonly retainedMaxBytes?: number;
  /** Networks with more peers than this follow the rules of large networks. */
  readonly mediumNetworkMax?: number;
  readonly seeds: number;
  /** The number of slots, counted from the first, whose addresses processes join through. */
  readonly contacts: number;
  /** The options of a durable queue. If set, all calls go to that queue. */
  readonly queue?: { readonly copies: number; readonly maxJobs?: number };
  /** Set if the queue also uses keys, schedules and limits. With `claims`, all its workers claim their jobs. */
  readonly features?: { readonly settings: QueueSettings; readonly claims: boolean };
  /** Whether each process calls `waitFor` for the jobs that it adds. */
  readonly waits?: boolean;
  /** The incident that the steps stage, which has checks of its own. */
  readonly incident?: "split" | "blackout" | "replacement" | "exodus";
  readonly slots: readonly Slot[];
  readonly steps: readonly Step[];
}

/** Whether a call is of one of these kinds. */
export function isKind({ kind }: Pick<Call, "kind">, ...kinds: readonly CallKind[]): boolean {
  return kinds.includes(kind);
}

/** The last part of a message's topic. */
export function topicOf({ kind, topic }: Call): string {
  return topic ?? kind;
}

/** Whether the processes of a slot subscribe to the topic of a message. */
export function isSubscribed({ isBystander, topic }: Slot, message: Call): boolean {
  return !isBystander && (topic === undefined || topic === topicOf(message));
}

/** The `config` of a plan's peers. */
export function tuningOf({ retainedMaxBytes }: Pick<Plan, "retainedMaxBytes">): PeerTuning {
  return retainedMaxBytes === undefined ? {} : { history: { retainedMaxBytes } };
}

/** Whether all processes of a slot have the same address. */
export function keepsAddress({ slots, contacts }: Plan, slot: number): boolean {
  return slot < contacts || slots[slot]!.changesAddress !== true;
}

/** How a request or job would end in a single process without faults, and after how many handler runs. */
export function modelOf({ attempts = 1, throws = 0, refuses }: Omit<Call, "kind">): { outcome: string; runs: number } {
  if (throws >= attempts) return { outcome: "failed", runs: attempts };
  return { outcome: refuses ? "failed" : "resolved", runs: throws + 1 };
}
