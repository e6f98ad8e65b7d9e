/** The events about requests and jobs. */
import type { PeerId } from "../../core/model/identity.js";

/** A responder or worker of this peer has thrown an error that is no `AnswerError`, or its result can't be sent. */
export interface HandlerErrorEvent {
  readonly type: "handler-error";
  /** The method that has registered the handler. */
  readonly kind: "answer" | "work";
  /** The topic of the question or job. */
  readonly topic: string;
  /** Id of the caller. */
  readonly origin: PeerId;
  /** What was thrown, with its stack. */
  readonly error: unknown;
  /** For logs: words that the error quotes from the payload are replaced by `[payload]`. */
  readonly message: string;
}

/** Jobs of this peer have waited for five seconds, and no peer works on their topic. Once, until a worker comes. */
export interface NoWorkerEvent {
  readonly type: "no-worker";
  readonly topic: string;
  readonly waitingJobs: number;
  /** For people. */
  readonly message: string;
}
