/** One shard at one host. This is the only code that calls the application. */
import { setMaxListeners } from "node:events";
import { HearsayError, type HearsayErrorCode } from "../../peer/api/errors.ts";
import { withoutPasswords } from "../../peer/api/messages/redaction.ts";
import { errorCharactersMax, textOf } from "../../peer/api/messages/thrown.ts";
import { backoffMs } from "../../protocol/core/timing/backoff.ts";
import type { HostPermit } from "./permit.ts";
import { givenUp, inbound } from "./protocol.ts";
import type { Reporter } from "./reporter.ts";
import type { Runtime, ShardCounts } from "./runtime.ts";
import type { OpenShard, Shard, ShardQuestion } from "./types.ts";

/** The pause after a failed opening doubles with each further failure. An opening that outlasts the longest resets it. */
const retryMinMs = 100;
/** The longest such pause. */
export const retryMaxMs = 30_000;

const saveRefusal = new TypeError(
  "shards no longer have save and saved, because a crash lost that state. Use serve instead of host, which stores each key's state. Or load the state in open, and write it to a store in onClose",
);

/** What a call returns. */
export type Result = ReturnType<NonNullable<Shard["answer"]>>;

/** What a copy needs from its host. */
export interface CopySources {
  readonly runtime: Runtime;
  readonly reporter: Reporter;
  readonly counts: ShardCounts;
  readonly permit: Pick<HostPermit, "awaitDecision">;
  readonly name: string;
  readonly open: OpenShard;
  readonly timeoutMs: number;
  /** See `HostSettings.isStored`. */
  readonly isStored: boolean;
  /** The phase has changed. */
  changed(): void;
}

/** The latest of the openings that have failed in a row. */
interface Failure {
  readonly count: number;
  readonly triedAt: number;
  readonly retryAt: number;
  readonly error: HearsayError;
}

/** One call of the application's `open`, and what it has returned. */
interface Run {
  readonly controller: AbortController;
  readonly closing: AbortController;
  /** Resolves when `open` has returned or thrown. */
  opened: Promise<void>;
  shard: Shard | undefined;
  /** The async calls that have not finished. */
  readonly calls: Set<ShardQuestion>;
  onIdle: (() => void) | undefined;
  /** Set once the signal has fired. `onClose` may miss the update of a call that finishes later, so it is not confirmed. */
  isOver: boolean;
  cancelWatch: (() => void) | undefined;
}

/** A copy is `closed`, `opening`, `open`, `closing` and `closed` again. An `open` that throws closes it at once. */
export class Copy {
  phase: "closed" | "opening" | "open" | "closing" = "closed";
  /** When the last opening began. */
  openedAt = -Infinity;
  /** Set after a failed opening, until one succeeds. */
  failure: Failure | undefined;
  readonly #number: number;
  readonly #sources: CopySources;
  #run: Run | undefined;

  constructor(number: number, sources: CopySources) {
    this.#number = number;
    this.#sources = sources;
  }

  get isRunning(): boolean {
    return this.phase === "opening" || this.phase === "open";
  }

  /** Whether the shard is open, and is no task. */
  get answersCalls(): boolean {
    return this.phase === "open" && this.#run!.shard!.answer !== undefined;
  }

  /** Whether the shard only answers calls, so that it has nothing to finish when it closes. */
  get onlyAnswers(): boolean {
    return this.answersCalls && this.#run!.shard!.onClose === undefined;
  }

  open(): void {
    const run: Run = {
      controller: new AbortController(),
      closing: new AbortController(),
      opened: Promise.resolve(),
      shard: undefined,
      calls: new Set(),
      onIdle: undefined,
      isOver: false,
      cancelWatch: undefined,
    };
    allowManyListeners(run.closing.signal);
    if (this.openedAt === -Infinity) this.#sources.counts.moves++;
    this.openedAt = this.#sources.runtime.peer.now();
    this.#run = run;
    this.#enter("opening");
    run.opened = this.#open(run);
  }

  /**
   * Limits the opening, because a call waits for it. A pending `open` may also be a running task, which must not run
   * twice. So the copy is closed as in a move before it opens again.
   */
  watchOpening(): void {
    const { runtime, timeoutMs } = this.#sources;
    const run = this.#run;
    if (this.phase !== "opening" || run === undefined) return;
    run.cancelWatch ??= runtime.afterRunning(timeoutMs, () => {
      if (!this.#isOpening(run)) return;
      this.#noteFailure(this.#error("timeout", `has not opened within ${timeoutMs} ms`), 0);
      void this.close();
    });
  }

  /** Runs a call. The copy must be open. */
  answer(question: ShardQuestion): Result {
    const run = this.#run!;
    if (run.shard!.answer === undefined) throw this.#error("failed", "has no answer function");
    const result = run.shard!.answer(question);
    const isAsync = typeof (result as PromiseLike<unknown> | undefined)?.then === "function";
    return isAsync ? this.#finish(run, question, result) : this.#checked(result);
  }

  /** Lets the running calls finish, and stops the shard. The copy must be running. */
  async close(): Promise<void> {
    const { runtime, timeoutMs, reporter } = this.#sources;
    const run = this.#run!;
    this.#enter("closing");
    if (run.calls.size > 0) {
      const idle = new Promise<void>((resolve) => {
        run.onIdle = resolve;
      });
      void runtime.inTurn(() => run.closing.abort(new HearsayError("aborted", "the shard is closing")));
      if (!(await runtime.within(timeoutMs, idle))) {
        reporter.report(this.#error("timeout", `closes with ${run.calls.size} calls unfinished after ${timeoutMs} ms`));
      }
    }
    await runtime.inTurn(() => this.#stop(run, "the shard is closing"));
    if (!(await runtime.within(timeoutMs, run.opened)) || !(await this.#callOnClose(run)))
      reporter.report(
        this.#error("timeout", `has not ended ${timeoutMs} ms after its signal, so it may now run twice`),
      );
    this.#enter("closed");
  }

  /** Like {@link close}, but fires the signal now, and waits for no call. */
  abort(reason: string): void {
    const run = this.#run;
    if (run === undefined) return;
    this.#stop(run, reason);
    if (this.isRunning) void this.close();
    run.onIdle?.();
  }

  #isOpening(run: Run): boolean {
    return this.#run === run && this.phase === "opening";
  }

  async #open(run: Run): Promise<void> {
    const { runtime, open, reporter } = this.#sources;
    const { signal } = run.controller;
    const context = { signal, closingSignal: run.closing.signal };
    try {
      const shard = await runtime.inTurn(() => (this.#isOpening(run) ? open(this.#number, context) : undefined));
      run.shard = checkedShard(shard);
    } catch (cause) {
      if (runtime.isEnded) return;
      const error = this.#error(
        cause === saveRefusal ? "bad-option" : "failed",
        `has failed: ${reasonOf(cause)}`,
        cause,
      );
      if (this.#isOpening(run)) this.#fail(run, error, runtime.peer.now() - this.openedAt);
      else if (cause !== signal.reason && (cause as Error | undefined)?.name !== "AbortError") reporter.report(error);
      return;
    }
    if (!this.#isOpening(run)) return;
    run.cancelWatch?.();
    this.failure = undefined;
    this.#enter("open");
  }

  #fail(run: Run, error: HearsayError, lastedMs: number): void {
    this.#noteFailure(error, lastedMs);
    this.#enter("closed");
    this.#stop(run, "the shard has failed");
  }

  #noteFailure(error: HearsayError, lastedMs: number): void {
    const count = lastedMs >= retryMaxMs ? 0 : (this.failure?.count ?? 0);
    const retryAt = this.#sources.runtime.peer.now() + backoffMs(count, retryMinMs, retryMaxMs);
    this.failure = { count: count + 1, triedAt: this.openedAt, retryAt, error };
    this.#sources.counts.failedOpens++;
    this.#sources.reporter.report(error);
  }

  async #finish(run: Run, question: ShardQuestion, result: Result): Promise<Awaited<Result>> {
    run.calls.add(question);
    try {
      const value = await result;
      // The peer would answer such a call with `failed`, which hides that its update may be stored.
      if (this.#sources.isStored && inbound(question).isCutShort) throw givenUp();
      if (this.#sources.isStored) return value;
      // A call that began before a stall must not be confirmed if another host has taken the shard meanwhile.
      const decision = run.isOver ? undefined : this.#sources.permit.awaitDecision();
      if (decision !== undefined) await decision;
      if (run.isOver) throw this.#error("failed", "was closed before the call had finished");
      return this.#checked(value);
    } finally {
      run.calls.delete(question);
      if (run.calls.size === 0) run.onIdle?.();
    }
  }

  /** A generator would keep running after the shard has closed. */
  #checked<Value>(result: Value): Value {
    if (typeof result !== "object" || result === null || !(Symbol.asyncIterator in result)) return result;
    throw this.#error("failed", "has returned a stream, which a shard can't");
  }

  /** @returns whether it has ended in time. That begins at its turn, because a thousand other shards may come first */
  #callOnClose({ shard }: Run): Promise<boolean> | boolean {
    const { runtime, reporter, timeoutMs } = this.#sources;
    if (shard?.onClose === undefined) return true;
    const report = (cause: unknown): void =>
      reporter.report(this.#error("failed", `has failed in onClose: ${reasonOf(cause)}`, cause));
    return runtime.inTurn(() => runtime.within(timeoutMs, Promise.try(() => shard.onClose!()).catch(report)));
  }

  #stop(run: Run, reason: string): void {
    run.isOver = true;
    run.cancelWatch?.();
    const error = new HearsayError("aborted", reason);
    run.closing.abort(error);
    run.controller.abort(error);
    // These calls will not be confirmed, unless a store decides that. So they must start nothing more.
    if (!this.#sources.isStored) for (const call of run.calls) inbound(call).abort(error);
  }

  #enter(phase: Copy["phase"]): void {
    const wasRunning = this.isRunning;
    this.phase = phase;
    if (phase === "closed") this.#run = undefined;
    this.#sources.counts.open += Number(this.isRunning) - Number(wasRunning);
    this.#sources.changed();
  }

  #error(code: HearsayErrorCode, what: string, cause?: unknown): HearsayError {
    const message = `shard ${this.#number} of ${JSON.stringify(this.#sources.name)} ${what}`;
    return new HearsayError(code, message, cause === undefined ? {} : { cause });
  }
}

/** Every waiting call may listen to the signal, and Node.js would warn of a leak from the eleventh on. */
function allowManyListeners(signal: AbortSignal): void {
  try {
    setMaxListeners(Infinity, signal);
  } catch {
    // The signals of other implementations, such as jsdom's, have no such limit, and are refused.
  }
}

/** The text of what the application has thrown, for a message. */
export function reasonOf(thrown: unknown): string {
  return withoutPasswords(textOf(thrown, "shard")).slice(0, errorCharactersMax);
}

/** A task may return anything by accident, such as its timer. That is a shard without functions. */
function checkedShard(result: unknown): Shard {
  const shard: Shard = typeof result === "object" && result !== null ? result : {};
  if (Reflect.get(shard, "save") !== undefined) throw saveRefusal;
  for (const name of ["answer", "onClose"] as const) {
    if (shard[name] !== undefined && typeof shard[name] !== "function")
      throw new TypeError(`${name} must be a function`);
  }
  return shard;
}
