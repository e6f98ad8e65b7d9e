/** What peers ask each other about requests and jobs. These are questions on a reserved topic, with JSON as payload. */
import type { Content } from "../../core/model/batch.js";
import { json } from "../messages/payload.js";

/** No responder of the application gets its questions. A peer of release 0.2 answers them with `no-handler`. */
export const controlTopic = "hearsay/calls";

/** The failure that answers a credit for a stream that the responder no longer has. All releases send this text. */
export const streamEnded = "its stream has ended";

/** A question on {@link controlTopic}. */
export type Control =
  /**
   * Only in a mixed network. Answered with {@link OfferList} as soon as that has another version than this one.
   * `isFirst`: release 0.3 says so in place of a `cancel` without a number.
   */
  | { readonly type: "offers"; readonly version: number; readonly isFirst: boolean }
  /** The asker has so many waiting jobs. Answered only when the worker ends that demand by itself. */
  | { readonly type: "demand"; readonly topic: string; readonly jobs: number; readonly isIsolated: boolean }
  /** A worker allows so many jobs. Answered behind them, with the number of those that still wait. */
  | ({ readonly type: "credit" } & Credit)
  /** Answered with the outcome of a job, as the job itself would be. */
  | { readonly type: "result"; readonly call: number }
  /** Only from release 0.3. Answered with a number as soon as the worker has room for so many jobs of the asker. */
  | { readonly type: "room"; readonly topic: string }
  /** A credit for a stream. Answered with each piece up to the first that reaches this position, so with one at least. */
  | { readonly type: "next"; readonly call: number; readonly upTo?: number }
  /** The asker has given up a request or job; without a number, all but the jobs in `except`. */
  | { readonly type: "cancel"; readonly call?: number; readonly except?: readonly number[] }
  /** Answered with whether the peer subscribes to, answers or works on all of the given topics. */
  | ({ readonly type: "find" } & Abilities)
  /** Answered with a list of `TopicState`. */
  | { readonly type: "topics"; readonly limit?: number | undefined };

/** Slots that a worker holds for one dispatcher. */
export interface Credit {
  readonly topic: string;
  readonly count: number;
  readonly isIsolated: boolean;
}

/** What a peer does with topics. All that is given must be true. */
export interface Abilities {
  /** It has a subscription or listener that gets messages on this topic. */
  readonly subscribes?: string | undefined;
  /** It has a responder for this topic, and does not drain. */
  readonly answers?: string | undefined;
  /** It has a worker for this topic, and does not drain. */
  readonly works?: string | undefined;
}

/** The requests and jobs that a peer takes. */
export interface OfferList {
  /** From 1. */
  readonly version: number;
  /** The topics of its responders. `cache/*` stands for all that begin so. */
  readonly answers: readonly string[];
  readonly works: readonly (readonly [topic: string, concurrency: number])[];
}

/** The question that carries it. */
export function contentOf(control: Control): Content {
  return { topic: controlTopic, payload: json(control) };
}

/** The JSON of a control question or answer; undefined if it is none. The caller checks what it uses. */
export function readControl(payload: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder().decode(payload));
  } catch {
    return undefined;
  }
}

/** Whether it is a list of offers. A responder for `*` at a peer of release 0.2 may answer anything. */
export function isOfferList(value: unknown): value is OfferList {
  const { version, answers, works } = Object(value) as Record<keyof OfferList, unknown>;
  return (
    Number.isInteger(version) &&
    Array.isArray(answers) &&
    answers.every((topic) => typeof topic === "string") &&
    Array.isArray(works) &&
    works.every((work) => Array.isArray(work) && typeof work[0] === "string" && work[1] >= 1)
  );
}
