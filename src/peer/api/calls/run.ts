/** The state of one inbound call, which `runs.ts` and `reply-sender.ts` share. */
import type { InboundCall, QuestionHandler, Worker } from "./inbound-call.ts";
import type { ReturnedStream } from "./returned-stream.ts";
import type { HandlerCost, QueuedTask } from "./run-queue.ts";

/** A responder or worker. */
export interface Handler {
  /** The topic or pattern that the handler was registered for. */
  readonly topic: string;
  /** `internal` is for Hearsay's own responders. They are not counted, traced or advertised, and skip the queue. */
  readonly kind: "answer" | "work" | "internal";
  readonly handle: QuestionHandler | Worker;
  readonly cost: HandlerCost;
  /** Whether a drain waits for this handler's runs. Default: true. */
  readonly awaitOnDrain?: boolean;
  /** Calls `start` when there is a slot for the job, or `refuse` if the dispatcher should look for another worker. */
  admit?(job: InboundCall, start: () => void, refuse: () => void): void;
  /** Called when a run has ended, whether or not its handler was called. */
  ended?(job: InboundCall): void;
  /** Called after `ended` for an isolated job, when a crash can no longer destroy its reply. */
  settled?(job: InboundCall): void;
}

/** One inbound request or job, from its arrival until its last reply. */
export class Run {
  readonly request: InboundCall;
  readonly handler: Handler;
  /** Identifies the call for cancellation. Undefined for `ask`, which has no call number. */
  readonly key: string | undefined;

  // Changed only by `Runs`

  /** The request to reply to: the original one, or a later `result` request for the same job. */
  replyTo: InboundCall;
  queued: QueuedTask | undefined;
  hasBegun = false;
  isOver = false;
  /** Cancels the timer for the timeout of an `ask`. */
  stopTimer: (() => void) | undefined;

  // Changed only by `ReplySender`

  stream: ReturnedStream | undefined;
  /** Resolves when the chunks for all earlier credits are sent. Each new credit is chained to it, to keep order. */
  turn: Promise<void> | undefined;
  /** The stream offset: the size of all chunks so far, of which `unackedBytes` are unacknowledged. */
  position = 0;
  unackedBytes = 0;
  isReported = false;
  /** Whether the handler has returned something that can't be sent. */
  hasBadResult = false;

  constructor(request: InboundCall, handler: Handler) {
    this.request = this.replyTo = request;
    this.handler = handler;
    this.key = request.call === undefined ? undefined : keyOf(request, request.call);
  }
}

/** Identifies a call by its number and its caller's process. */
export function keyOf({ origin, epoch }: Pick<InboundCall, "origin" | "epoch">, number: number): string {
  return `${number} ${epoch} ${origin}`;
}
