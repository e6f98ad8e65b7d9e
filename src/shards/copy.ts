/** One shard at one host. This is the only code that calls the application. */
import { setMaxListeners } from "node:events";
import { withoutPasswords } from "../api/messages/redaction.js";
import { errorCharactersMax, textOf } from "../api/messages/thrown.js";
import { backoffMs } from "../core/timing/backoff.js";
import { HearsayError, type HearsayErrorCode, text } from "../index.js";
import { isBytes, stateMaxBytes } from "./protocol.js";
import type { Quorum } from "./quorum.js";
import type { Reporter } from "./reporter.js";
import type { Runtime } from "./runtime.js";
import type { Tally } from "./tally.js";
import type { OpenShard, SavedState, Shard, ShardQuestion } from "./types.js";

/** The pause after a failed opening doubles with each further failure. An opening that outlasts the longest resets it. */
const retryMinMs = 100;
/** The longest such pause. */
export const retryMaxMs = 30_000;

/** What a call returns. */
export type Result = ReturnType<NonNullable<Shard["answer"]>>;

/** What a copy needs from its host. */
export interface CopySources {
  readonly runtime: Runtime;
  readonly reporter: Reporter;
  readonly tally: Tally;
  readonly quorum: Pick<Quorum, "awaitDecision">;
  readonly name: string;
  readonly open: OpenShard;
  readonly timeoutMs: number;
  /** The phase has changed. */
  changed(): void;
  /** A number that this host has not used before. */
  nextVersion(): number;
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
  calls: number;
  onIdle: (() => void) | undefined;
  /** Set once the state may no longer change. A call that finishes later must not be confirmed. */
  isOver: boolean;
  cancelWatch: (() => void) | undefined;
}

/**
 * A copy is `parked`, `opening`, `open`, `closing` and `parked` again. An `open` that throws parks it at once. From any phase
 * it can be discarded: it is then `stopping` until the application has ended, and finally `gone`.
 */
export class Copy {
  phase: "parked" | "opening" | "open" | "closing" | "stopping" | "gone" = "parked";
  /** The saved state. It is forgotten when the shard opens, so it is never older than the last call. */
  state: Uint8Array | undefined;
  /** Changes each time that the copy is parked. */
  version: number;
  /** When this host began to take the copy. */
  readonly takenAt: number;
  parkedAt: number;
  /** When the last opening began. */
  openedAt = -Infinity;
  /** Set until the next call, if another host may have opened the shard since this time: see `Duplicates`. */
  idleSince: number | undefined;
  /** Whether the copy may know something that a newly opened one would not. */
  isUsed: boolean;
  /** Set after a failed opening, until one succeeds. */
  failure: Failure | undefined;
  readonly #number: number;
  readonly #sources: CopySources;
  #run: Run | undefined;

  constructor(number: number, state: Uint8Array | undefined, takenAt: number, sources: CopySources) {
    this.#number = number;
    this.#sources = sources;
    this.takenAt = takenAt;
    this.state = state;
    this.isUsed = state !== undefined;
    this.version = sources.nextVersion();
    this.parkedAt = sources.runtime.peer.now();
  }

  get isRunning(): boolean {
    return this.phase === "opening" || this.phase === "open";
  }

  get isDiscarded(): boolean {
    return this.phase === "stopping" || this.phase === "gone";
  }

  /** Whether the copy has a state, or may have one when it has closed. */
  get hasState(): boolean {
    return this.state !== undefined || (this.phase !== "parked" && this.#run?.shard?.save !== undefined);
  }

  /** Whether the shard is open, and is no task. */
  get answersCalls(): boolean {
    return this.phase === "open" && this.#run!.shard!.answer !== undefined;
  }

  /** Whether the shard only answers calls, so that it has nothing to finish or save. */
  get isStateless(): boolean {
    return this.answersCalls && !this.hasState;
  }

  open(): void {
    const run: Run = {
      controller: new AbortController(),
      closing: new AbortController(),
      opened: Promise.resolve(),
      shard: undefined,
      calls: 0,
      onIdle: undefined,
      isOver: false,
      cancelWatch: undefined,
    };
    allowManyListeners(run.closing.signal);
    if (this.openedAt === -Infinity) this.#sources.tally.counts.moves++;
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
    this.isUsed = true;
    this.idleSince = undefined;
    const result = run.shard!.answer(question);
    const isAsync = typeof (result as PromiseLike<unknown> | undefined)?.then === "function";
    return isAsync ? this.#finish(run, result) : this.#checked(result);
  }

  /** Lets the running calls finish, stops the shard, and parks the copy with its state. It must be running. */
  async close(): Promise<void> {
    const { runtime, timeoutMs, reporter } = this.#sources;
    const run = this.#run!;
    this.#enter("closing");
    if (run.calls > 0) {
      const idle = new Promise<void>((resolve) => {
        run.onIdle = resolve;
      });
      void runtime.inTurn(() => run.closing.abort(new HearsayError("aborted", "the shard is closing")));
      if (!(await runtime.within(timeoutMs, idle))) {
        reporter.report(this.#error("timeout", `closes with ${run.calls} calls unfinished after ${timeoutMs} ms`));
      }
    }
    await runtime.inTurn(() => this.#stop(run, "the shard is closing"));
    let { state } = this;
    if (await runtime.within(timeoutMs, run.opened)) state = await this.#save(run);
    else
      reporter.report(
        this.#error("timeout", `has not ended ${timeoutMs} ms after its signal, so it may now run twice`),
      );
    if (this.phase !== "closing") return;
    this.state = state;
    this.#park();
  }

  /** Stops the shard at once, and forgets its state. */
  discard(reason: string): void {
    const { runtime, timeoutMs } = this.#sources;
    const run = this.#run;
    if (this.isDiscarded) return;
    if (this.isUsed && this.hasState) this.#sources.tally.counts.lostStates++;
    this.state = undefined;
    this.#enter(run === undefined ? "gone" : "stopping");
    if (run === undefined) return;
    this.#stop(run, reason);
    void runtime.within(timeoutMs, run.opened).then(() => this.#enter("gone"));
  }

  #isOpening(run: Run): boolean {
    return this.#run === run && this.phase === "opening";
  }

  async #open(run: Run): Promise<void> {
    const { runtime, open, reporter } = this.#sources;
    const { signal } = run.controller;
    try {
      const saved = this.state && savedStateOf(this.state);
      const shard = await runtime.inTurn(() =>
        this.#isOpening(run) ? open(this.#number, { saved, signal, closingSignal: run.closing.signal }) : undefined,
      );
      run.shard = checkedShard(shard);
    } catch (cause) {
      if (runtime.isEnded) return;
      const error = this.#error("failed", `has failed: ${reasonOf(cause)}`, cause);
      if (this.#isOpening(run)) this.#fail(run, error, runtime.peer.now() - this.openedAt);
      else if (cause !== signal.reason && (cause as Error | undefined)?.name !== "AbortError") reporter.report(error);
      return;
    }
    if (!this.#isOpening(run)) return;
    run.cancelWatch?.();
    this.#sources.tally.noteOpen(this.#number, this.state === undefined && run.shard.save !== undefined);
    this.state = undefined;
    this.failure = undefined;
    this.isUsed ||= run.shard.answer === undefined;
    this.#enter("open");
  }

  #fail(run: Run, error: HearsayError, lastedMs: number): void {
    this.#noteFailure(error, lastedMs);
    this.#park();
    this.#stop(run, "the shard has failed");
  }

  #noteFailure(error: HearsayError, lastedMs: number): void {
    const count = lastedMs >= retryMaxMs ? 0 : (this.failure?.count ?? 0);
    const retryAt = this.#sources.runtime.peer.now() + backoffMs(count, retryMinMs, retryMaxMs);
    this.failure = { count: count + 1, triedAt: this.openedAt, retryAt, error };
    this.#sources.tally.counts.failedOpens++;
    this.#sources.reporter.report(error);
  }

  async #finish(run: Run, result: Result): Promise<Awaited<Result>> {
    run.calls++;
    try {
      const value = await result;
      // A call that began before a stall must not be confirmed if another host has taken the shard meanwhile.
      const decision = run.isOver ? undefined : this.#sources.quorum.awaitDecision();
      if (decision !== undefined) await decision;
      if (run.isOver) throw this.#error("failed", "was closed before the call had finished");
      return this.#checked(value);
    } finally {
      if (--run.calls === 0) run.onIdle?.();
    }
  }

  /** A generator would keep running after the shard has been saved. */
  #checked<Value>(result: Value): Value {
    if (typeof result !== "object" || result === null || !(Symbol.asyncIterator in result)) return result;
    throw this.#error("failed", "has returned a stream, which a shard can't");
  }

  /** The state for the next host. A shard that has never opened passes on the one that it was given. */
  async #save(run: Run): Promise<Uint8Array | undefined> {
    const { runtime, timeoutMs } = this.#sources;
    if (run.shard?.save === undefined) return this.state;
    try {
      // The application may reuse its buffer for the next shard, so a result is copied in the same turn. The timeout
      // also begins in that turn, because the saves of a thousand other shards may come first.
      return await runtime.inTurn(async () => {
        const result = this.phase === "closing" ? run.shard!.save!() : undefined;
        if (typeof result !== "object" || result === null || !("then" in result)) return bytesOf(result);
        const saving = Promise.resolve(result.then(bytesOf));
        if (await runtime.within(timeoutMs, saving)) return saving;
        return this.#lose(this.#error("timeout", `has not been saved within ${timeoutMs} ms, so its state is lost`));
      });
    } catch (cause) {
      const code = cause instanceof StateSizeError ? "too-large" : "failed";
      return this.#lose(this.#error(code, `could not be saved, so its state is lost: ${reasonOf(cause)}`, cause));
    }
  }

  #lose(error: HearsayError): undefined {
    this.#sources.tally.counts.lostStates++;
    this.#sources.reporter.report(error);
  }

  #stop(run: Run, reason: string): void {
    run.isOver = true;
    run.cancelWatch?.();
    const error = new HearsayError("aborted", reason);
    run.closing.abort(error);
    run.controller.abort(error);
  }

  #park(): void {
    const { runtime, nextVersion } = this.#sources;
    this.#run = undefined;
    this.version = nextVersion();
    if (!runtime.isEnded) this.parkedAt = runtime.peer.now();
    this.#enter("parked");
  }

  #enter(phase: Copy["phase"]): void {
    const wasRunning = this.isRunning;
    this.phase = phase;
    this.#sources.tally.counts.open += Number(this.isRunning) - Number(wasRunning);
    this.#sources.changed();
  }

  #error(code: HearsayErrorCode, what: string, cause?: unknown): HearsayError {
    const message = `shard ${this.#number} of ${JSON.stringify(this.#sources.name)} ${what}`;
    return new HearsayError(code, message, cause === undefined ? {} : { cause });
  }
}

class StateSizeError extends RangeError {}

/** Every waiting call may listen to the signal, and Node.js would warn of a leak from the eleventh on. */
function allowManyListeners(signal: AbortSignal): void {
  try {
    setMaxListeners(Infinity, signal);
  } catch {
    // The signals of other implementations, such as jsdom's, have no such limit, and are refused.
  }
}

function reasonOf(thrown: unknown): string {
  return withoutPasswords(textOf(thrown, "shard")).slice(0, errorCharactersMax);
}

/** A task may return anything by accident, such as its timer. That is a shard without functions. */
function checkedShard(result: unknown): Shard {
  const shard: Shard = typeof result === "object" && result !== null ? result : {};
  for (const name of ["answer", "save"] as const) {
    if (shard[name] !== undefined && typeof shard[name] !== "function")
      throw new TypeError(`${name} must be a function`);
  }
  return shard;
}

function bytesOf(state: unknown): Uint8Array | undefined {
  if (state === undefined) return undefined;
  const bytes = typeof state === "string" ? text(state) : state;
  if (!isBytes(bytes)) throw new TypeError("save must return a Uint8Array, a string or json(value)");
  if (bytes.length > stateMaxBytes) {
    throw new StateSizeError(`it has ${bytes.length} bytes, and the limit is ${stateMaxBytes}`);
  }
  return bytes === state ? new Uint8Array(bytes) : bytes;
}

function savedStateOf(payload: Uint8Array): SavedState {
  const read = (): string => new TextDecoder("utf-8", { ignoreBOM: true }).decode(payload);
  return { payload, text: read, json: () => JSON.parse(read()) };
}
