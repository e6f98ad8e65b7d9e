/** Calls the handler of `serve`, and records what it has done, without letting any of it take effect. */
import { Buffer } from "node:buffer";
import type { Reply } from "../../peer/api/calls/inbound-call.ts";
import { HearsayError } from "../../peer/api/errors.ts";
import { noteOf } from "../../peer/api/messages/message-note.ts";
import { jsonText, PayloadCopies } from "../../peer/api/messages/payload.ts";
import type { StagedJob } from "../keys/internal.ts";
import type { Result } from "./copy.ts";
import type { Effects } from "./effects.ts";
import { inbound } from "./protocol.ts";
import type { Reporter } from "./reporter.ts";
import type { Runtime } from "./runtime.ts";
import type { StateStore } from "./state-store.ts";
import type { Outcome } from "./stored-key.ts";
import type { KeyHandler, ShardQuestion, StatefulCall } from "./types.ts";

/** What a {@link HandlerRunner} needs from its host. */
export interface HandlerSources {
  readonly runtime: Runtime;
  readonly reporter: Reporter;
  readonly store: StateStore;
  readonly effects: Effects;
  readonly name: string;
  readonly handler: KeyHandler;
  readonly timeoutMs: number;
}

/** Turns calls into their outcomes. */
export class HandlerRunner {
  readonly #sources: HandlerSources;
  readonly #copies: PayloadCopies;

  constructor(sources: HandlerSources) {
    this.#sources = sources;
    this.#copies = new PayloadCopies(sources.runtime.maxPayloadBytes);
  }

  /** Each call parses the state anew. So a throw undoes its changes, and a move changes nothing about what it sees. */
  run(question: ShardQuestion, before: string | undefined): Outcome | Promise<Outcome> {
    const { runtime, store, handler, timeoutMs } = this.#sources;
    const call = question as { -readonly [Name in keyof StatefulCall]: StatefulCall[Name] };
    const effects: (() => unknown)[] = [];
    const jobs: StagedJob[] = [];
    let isOver = false;
    const fail = (error: unknown): Outcome => {
      isOver = true;
      for (const job of jobs) job.settle({ error });
      return {
        text: before,
        jobs: [],
        reveal() {
          throw error;
        },
      };
    };
    const succeed = (result: Awaited<Result>): Outcome => {
      isOver = true;
      const [reply, text] = [this.#checkedReply(result), this.#checkedState(call.state)];
      if (jobs.length > 0) store.checkSize(question.key, text, jobs);
      const reveal = (): Awaited<Result> => {
        for (const effect of effects) this.#sources.effects.start(question, effect);
        return reply;
      };
      return { text, jobs, hasEffects: effects.length > 0, reveal };
    };
    call.whenStored = (effect) => {
      if (typeof effect !== "function") throw new HearsayError("bad-option", "whenStored needs a function");
      if (isOver) throw new HearsayError("closed", "whenStored was called after the handler had ended");
      effects.push(effect);
    };
    call.add = (queue, payload, options = {}) => {
      if (isOver) throw new HearsayError("closed", "add was called after the handler had ended");
      jobs.push(store.stage(queue, payload, options));
    };
    try {
      call.state = before === undefined ? undefined : JSON.parse(before);
      const result = handler(call);
      if (typeof (result as PromiseLike<unknown> | undefined)?.then !== "function")
        return succeed(result as Awaited<Result>);
      const running = Promise.resolve(result);
      return runtime
        .within(timeoutMs, running)
        .then(async (isInTime) => {
          if (isInTime) return succeed(await running);
          const error = this.#error("timeout", `has not finished within ${timeoutMs} ms, so the state is unchanged`);
          const outcome = { ...fail(error), isLate: true };
          this.#sources.reporter.report(error);
          // The peer does not report the signal's own reason as a handler's error, so this is another object.
          inbound(question).abort(new HearsayError("timeout", error.message));
          return outcome;
        })
        .catch(fail);
    } catch (error) {
      return fail(error);
    }
  }

  /**
   * A reply that can't be sent must fail its call before the state is stored. It is copied, because the handler may
   * reuse its buffer for the next call.
   */
  #checkedReply(result: Awaited<Result>): Awaited<Result> {
    if (result === undefined || result === null) return undefined;
    if (typeof result !== "object" || !("payload" in result)) return this.#copies.copy(result);
    const { payload, expiresInMs }: Reply = result;
    return { payload: this.#copies.copy(payload), headers: noteOf(result, () => 0)?.headers, expiresInMs };
  }

  #checkedState(state: unknown): string | undefined {
    if (state === undefined) return undefined;
    const { store } = this.#sources;
    const text = jsonText(state, "state");
    // The store would refuse it too, but that would also fail the calls that share its write.
    const bytes = 3 * text.length <= store.stateMaxBytes ? 0 : Buffer.byteLength(text);
    if (bytes <= store.stateMaxBytes) return text;
    const what = `has left a state of ${bytes} bytes, and the limit is ${store.stateMaxBytes}, so the state is unchanged`;
    throw store.failure("too-large", this.#error("too-large", what).message);
  }

  #error(code: HearsayError["code"], what: string): HearsayError {
    return new HearsayError(code, `the handler of the shards ${JSON.stringify(this.#sources.name)} ${what}`);
  }
}
