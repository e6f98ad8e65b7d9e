/**
 * One key of `serve` at one host: runs its calls one at a time, and holds their outcomes until the store has the state.
 *
 * Specification, with the safety argument: docs/internals/protocol/shards.md, "Stored states".
 */

import { AnswerError } from "../../peer/api/errors.ts";
import { Queue } from "../../protocol/core/collections/queue.ts";
import type { StagedJob } from "../keys/internal.ts";
import type { Result } from "./copy.ts";
import { givenUpRefusal, isGivenUp, refusal } from "./held-calls.ts";
import type { Runtime } from "./runtime.ts";
import { stalledMs } from "./stalls.ts";
import type { StateStore } from "./state-store.ts";
import type { ShardQuestion } from "./types.ts";

/**
 * How long a state in memory is used without asking the store. It is too short for a host to lose its shards in, so a
 * host that resumes runs no handler on a state that its successor has changed.
 */
export const freshMs = 2_000;

/**
 * How long a key's waiting calls pause after its handler has timed out. Suppose that the handlers of keys A and B wait
 * for each other's key. They time out at almost the same moment, and each signal cancels a call. Without the pause, A
 * would start B's call just before that cancellation arrives, and the call of a failed handler would take effect.
 */
const afterTimeoutMs = 250;

/** What a handler has done. Nothing of it may show before the store has confirmed the state. */
export interface Outcome {
  /** The state as JSON. */
  readonly text: string | undefined;
  /** The jobs that must be stored together with the state. */
  readonly jobs: readonly StagedJob[];
  /** Whether the handler has timed out. It may still be running. */
  readonly isLate?: boolean;
  /** Whether the handler has called `whenStored`. */
  readonly hasEffects?: boolean;
  /** Runs the functions of `whenStored`, and returns the reply, or throws the handler's error. */
  reveal(): Awaited<Result>;
}

/** What a key needs from its host. */
export interface KeySources {
  readonly runtime: Runtime;
  readonly store: StateStore;
  /** Calls the handler. Never throws or rejects. */
  run(question: ShardQuestion, text: string | undefined): Outcome | Promise<Outcome>;
}

interface Call {
  readonly question: ShardQuestion;
  /** Its position among the calls of this key. */
  readonly number: number;
  readonly reply: PromiseWithResolvers<Awaited<Result>>;
}

/** A state from its loading on. After a failure, it may differ from the store, so the key is loaded anew. */
interface Loaded {
  /** What the last handler has left. */
  text: string | undefined;
  storedText: string | undefined;
  version: number;
  /** When the last confirmed read or write began, and how many calls had arrived by then. */
  checkedAt: number;
  checkedCalls: number;
  /** The calls that have run, and wait for the next write. */
  readonly finished: [Call, Outcome][];
  failure?: unknown;
}

function reject([{ reply }, { jobs }]: readonly [Call, Outcome], error: unknown): void {
  for (const job of jobs) job.settle({ error });
  reply.reject(error);
}

/** The calls and the state of one key. */
export class StoredKey {
  readonly #key: string;
  readonly #sources: KeySources;
  readonly #waiting = new Queue<Call>();
  #calls = 0;
  #loaded: Loaded | undefined;
  /** Whether a load or a handler is under way, or the next call waits for its time slice or a pause. */
  #isBusy = false;
  #isWriting = false;

  constructor(key: string, sources: KeySources) {
    this.#key = key;
    this.#sources = sources;
  }

  /** Whether the key has no calls, and its next one would load it again. */
  get isIdle(): boolean {
    return !this.#isBusy && !this.#isWriting && this.#waiting.size === 0 && !this.#isFresh;
  }

  get #isFresh(): boolean {
    return this.#loaded !== undefined && this.#sources.runtime.peer.now() < this.#loaded.checkedAt + freshMs;
  }

  answer(question: ShardQuestion): Promise<Awaited<Result>> {
    const reply = Promise.withResolvers<Awaited<Result>>();
    this.#waiting.push({ question, number: ++this.#calls, reply });
    if (!this.#isBusy) this.#next();
    return reply.promise;
  }

  /** Sends the calls that have not started back to their callers. */
  refuseWaiting(reason: string): void {
    while (this.#waiting.size > 0) this.#waiting.shift()!.reply.resolve(refusal(reason));
  }

  #next(): void {
    const { peer } = this.#sources.runtime;
    while (this.#waiting.size > 0 && isGivenUp(this.#waiting.first!.question, peer.now()))
      this.#waiting.shift()!.reply.resolve(givenUpRefusal);
    const call = this.#waiting.first;
    const loaded = this.#loaded;
    this.#isBusy = false;
    if (call === undefined) return;
    // A load can take longer than a state stays fresh, so it is good for the calls that it was made for.
    if (loaded !== undefined && (call.number <= loaded.checkedCalls || this.#isFresh)) this.#run(loaded);
    else if (!this.#isWriting) void this.#load();
  }

  #continue(): void {
    this.#isBusy = this.#waiting.size > 0;
    if (this.#isBusy) void this.#sources.runtime.inTurn(() => this.#next());
  }

  async #load(): Promise<void> {
    const { runtime, store } = this.#sources;
    const check = { checkedAt: runtime.peer.now(), checkedCalls: this.#calls };
    this.#isBusy = true;
    try {
      const { text, version } = await store.read(this.#key);
      this.#loaded = { text, storedText: text, version, finished: [], ...check };
    } catch (error) {
      if (error instanceof AnswerError) while (this.#waiting.size > 0) this.#waiting.shift()!.reply.reject(error);
      else this.refuseWaiting((error as Error).message);
    }
    this.#continue();
  }

  #run(loaded: Loaded): void {
    const call = this.#waiting.shift()!;
    const finish = (outcome: Outcome): void => {
      loaded.text = outcome.text;
      if (loaded.failure === undefined) loaded.finished.push([call, outcome]);
      else reject([call, outcome], loaded.failure);
      if (loaded.failure === undefined && !this.#isWriting) void this.#write(loaded);
      if (outcome.isLate && this.#waiting.size > 0) this.#sources.runtime.after(afterTimeoutMs, () => this.#continue());
      else this.#continue();
    };
    this.#isBusy = true;
    const outcome = this.#sources.run(call.question, loaded.text);
    if (outcome instanceof Promise) void outcome.then(finish);
    else finish(outcome);
  }

  /** The calls that finish during one write share the next. Reads and errors wait too, because they reveal the state. */
  async #write(loaded: Loaded): Promise<void> {
    const { runtime, store } = this.#sources;
    this.#isWriting = true;
    while (loaded.finished.length > 0) {
      const outcomes = loaded.finished.map(([, outcome]) => outcome);
      const batch = loaded.finished.splice(0, store.countSharing(this.#key, outcomes));
      const jobs = batch.flatMap(([, outcome]) => outcome.jobs);
      const [{ text }, { version }] = [batch.at(-1)![1], loaded];
      const [startedAt, calls] = [runtime.peer.now(), this.#calls];
      try {
        const isChanged = text !== loaded.storedText;
        // A check that began after these calls had arrived has already shown that they saw the latest state.
        if (isChanged || jobs.length > 0 || batch.at(-1)![0].number > loaded.checkedCalls) {
          const key = this.#key;
          if (jobs.length > 0) loaded.version = await store.writeWithJobs(key, { text, version, isChanged }, jobs);
          else loaded.version = await (isChanged ? store.write(key, text, version) : store.check(key, version));
          [loaded.storedText, loaded.checkedAt, loaded.checkedCalls] = [text, startedAt, calls];
        }
        // If this host has stalled since, a successor may have stored a later state, and run the functions of its
        // `whenStored`. Those of these calls must not follow them.
        if (runtime.peer.now() - loaded.checkedAt >= stalledMs && batch.some(([, { hasEffects }]) => hasEffects))
          await store.checkStillLatest(this.#key, loaded.version);
      } catch (error) {
        [loaded.failure, this.#loaded] = [error, undefined];
        for (const finished of [...batch, ...loaded.finished.splice(0)]) reject(finished, error);
        break;
      }
      for (const [{ reply }, outcome] of batch) {
        try {
          reply.resolve(outcome.reveal());
        } catch (error) {
          reply.reject(error);
        }
      }
    }
    this.#isWriting = false;
    if (!this.#isBusy) this.#continue();
  }
}
