/** The messages between the page and its worker. All times are virtual milliseconds since the start of the run. */
import type { Fault, Scenario } from "../../src/sim/scenario/scenario.ts";

/** The states of a peer; frames hold their indices. A killed peer becomes `dead` when most others consider it dead. */
export const statuses = ["joining", "alive", "suspect", "frozen", "killed", "dead", "left", "slow"] as const;

/** One of {@link statuses}. */
export type Status = (typeof statuses)[number];

/** The kinds of messages on their way; frames hold their indices. `gossip` is a published message. */
export const flightKinds = ["gossip", "tree", "probe", "other"] as const;

/** A frame has five numbers for each message on its way: from, to, sent at, arrives at, kind. */
export const flightFields = 5;

/**
 * A frame has three numbers for each link: its two ends, and its use. 0: unused; 1: the last message went over it;
 * 2: that message used direct fan-out, and the ends are not neighbors.
 */
export const linkFields = 3;

/** How far a message has spread among the peers that ran when it was published. Later peers count in no field. */
export interface MessageSpread {
  readonly publishedAt: number;
  /** The number of the peer that published it. */
  readonly by: number;
  /** Peers that ran when it was published. */
  readonly peers: number;
  readonly reached: number;
  /** How often it was sent. 0 if unknown. */
  readonly sent: number;
  readonly lastHop: number;
  /** Peers that got it by direct fan-out from its publisher. 0 if unknown. */
  readonly reachedDirectly: number;
  /** Whether a peer has started since it was published. */
  readonly hasLatecomers: boolean;
}

/** A message that has not reached all peers after this time was stopped by dead peers or a partition. */
const spreadMaxMs = 3_000;

/** Whether a message has spread as far as it will. Before that, its copies on the way would count as wasted. */
export function hasArrived({ reached, peers, publishedAt }: MessageSpread, at: number): boolean {
  return reached >= peers || at - publishedAt > spreadMaxMs;
}

/** A share in whole percent. It is 100 only if nothing is missing. */
export function percentOf(part: number, whole: number): number {
  return part >= whole ? 100 : Math.min(99, Math.round((100 * part) / whole));
}

/** Counts since the start. Undefined where a trace does not tell. */
export interface Counts {
  readonly up: number;
  readonly published: number;
  readonly delivered: number;
  /** Deliveries that should happen: for each message, the peers that ran when it was published. */
  readonly expected: number;
  /** Those of the expected deliveries that have happened. */
  readonly arrived: number;
  readonly messages: number | undefined;
  readonly duplicates: number | undefined;
  /** Peers that are killed or frozen now, and that most others have declared dead. */
  readonly deaths: number;
  /** How often a running peer was declared dead on its own side of a partition. */
  readonly falseDeaths: number;
}

/** A violated guarantee. */
export interface ShownViolation {
  readonly promise: string;
  readonly message: string;
}

/** A line under "What happened". */
export interface Remark {
  readonly at: number;
  readonly text: string;
}

/** The state of one network at one moment. Peers are numbered from 1; peer 1 is at index 0 of the arrays. */
export interface NetworkFrame {
  readonly statuses: Uint8Array;
  /** Time from publishing the last message until each peer had it. −1: not yet. */
  readonly hadMs: Float32Array;
  /** The side of a partition that each peer is on: 0 or 1. */
  readonly sides: Uint8Array;
  /** `linkFields` for each link. Undefined: the same links as before. */
  readonly links: Int32Array | undefined;
  /** `flightFields` for each message that was sent since the frame before. */
  readonly flights: Float64Array;
  readonly counts: Counts;
  readonly last: MessageSpread | undefined;
  /** Time from publishing until each peer that `last` counts had it, ascending. */
  readonly reachedMs: readonly number[];
  /** The latest messages, oldest first. The last one is `last`. */
  readonly recent: readonly MessageSpread[];
}

/** All that the page shows at one moment. */
export interface Frame extends NetworkFrame {
  readonly type: "frame";
  readonly at: number;
  readonly endAt: number;
  /** The time after which no more faults can be injected. */
  readonly calmAt: number;
  readonly isOver: boolean;
  readonly isPlaying: boolean;
  /** The chosen time to which the run is being played quickly, if any. */
  readonly seekTo: number | undefined;
  /** Current speed: virtual milliseconds in each real one. */
  readonly pace: number;
  /** Changes when time jumps, which discards the messages in flight. */
  readonly turn: number;
  /** The number of peers to reserve positions for, including those that start later. */
  readonly planned: number;
  /** The classic network shown for comparison. Undefined if the scenario shows none. */
  readonly classic: NetworkFrame | undefined;
  readonly remarks: readonly Remark[];
  readonly broken: readonly ShownViolation[];
  /** Hash of all inputs of all peers. Empty for a trace. */
  readonly hash: string;
}

/** Messages from the page to the worker. */
export type WorkerCommand =
  | { readonly type: "run"; readonly scenario: Scenario; readonly isPlaying: boolean; readonly seekTo?: number }
  | { readonly type: "trace"; readonly file: Blob; readonly name: string }
  | { readonly type: "play"; readonly isPlaying: boolean }
  | { readonly type: "speed"; readonly speed: number }
  | { readonly type: "step"; readonly by: "event" | "millisecond" }
  | { readonly type: "seek"; readonly at: number }
  | { readonly type: "do"; readonly faults: readonly Fault[] }
  /** The last frame has been drawn, and the worker may send the next one. */
  | { readonly type: "drawn" };

/** A command with its number, or a reply with the number of the latest command that the worker has executed. */
export type Numbered<Message> = Message & { readonly commandNumber: number };

/** Messages from the worker to the page. */
export type WorkerReply =
  | Frame
  /** The scenario of the current run. Undefined for a trace. */
  | { readonly type: "scenario"; readonly scenario: Scenario | undefined; readonly name: string }
  | { readonly type: "failed"; readonly message: string };
