/** The event for a failed attempt of a job in a durable queue. */

/** Emitted by the worker's peer, or by the leader's peer if the worker has crashed. */
export interface AttemptFailedEvent {
  readonly type: "attempt-failed";
  /** The name of the queue. */
  readonly queue: string;
  /** The id that `add` has returned. */
  readonly jobId: string;
  /** The attempt number, counted from 1. */
  readonly attempt: number;
  /** Whether the job is now listed as failed. Otherwise another attempt follows. */
  readonly isLast: boolean;
  /** What the handler has thrown, or a `HearsayError`: `timeout` after `timeoutMs`, and `gone` after a crash. */
  readonly error: unknown;
  /** For logs: words that the error quotes from the payload are replaced by `[payload]`. */
  readonly message: string;
}
