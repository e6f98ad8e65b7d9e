/** The events about requests and jobs. */
import type { PeerId } from "../../../protocol/core/model/identity.ts";

/** A local responder or worker has thrown something other than an `AnswerError`, or its result can't be sent. */
export interface HandlerErrorEvent {
  readonly type: "handler-error";
  /** The method that has registered the handler. */
  readonly kind: "answer" | "work";
  /** The topic of the request or job. */
  readonly topic: string;
  /** Id of the caller. */
  readonly origin: PeerId;
  /**
   * Set if an attempt of a queue's job has failed. `attempt-failed` reports the same failure, and only that event is
   * logged.
   */
  readonly jobId?: string | undefined;
  /** What was thrown, with its stack. */
  readonly error: unknown;
  /** For logs: words that the error quotes from the payload are replaced by `[payload]`. */
  readonly message: string;
}

/** Jobs of this peer have waited five seconds on a topic without workers. Emitted once, until a worker appears. */
export interface NoWorkerEvent {
  readonly type: "no-worker";
  /** The topic that has no worker. */
  readonly topic: string;
  /** Number of this peer's jobs that wait on the topic. */
  readonly waitingJobs: number;
  /** A human-readable summary. */
  readonly message: string;
}
