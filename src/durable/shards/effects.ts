/** Runs the functions of `whenStored`, and lets a shutdown wait for their promises. */
import { HearsayError } from "../../peer/api/errors.ts";
import { reasonOf } from "./copy.ts";
import { inbound } from "./protocol.ts";
import type { Reporter } from "./reporter.ts";
import type { Runtime } from "./runtime.ts";
import type { ShardQuestion } from "./types.ts";

const advice = "don't return a promise that nothing should wait for";

/**
 * The functions of one call of `serve`. Their callers already have a confirmation, so nobody would repeat a function
 * that a shutdown cuts off. A move does not wait for them: it cuts nothing off, and they may call the shard that moves.
 */
export class Effects {
  readonly #runtime: Runtime;
  readonly #reporter: Reporter;
  readonly #shards: string;
  readonly #running = new Set<Promise<void>>();
  #stopExplaining: (() => void) | undefined;

  constructor(runtime: Runtime, reporter: Reporter, name: string) {
    this.#runtime = runtime;
    this.#reporter = reporter;
    this.#shards = `the shards ${JSON.stringify(name)}`;
  }

  /** Calls a function. Until its promise settles, the peer's `drain` and `close` treat it like a running responder. */
  start(call: ShardQuestion, effect: () => unknown): void {
    const end = (): void => {
      this.#running.delete(running);
      if (this.#running.size === 0) this.#stopExplaining!();
    };
    const running = Promise.try(effect).then(end, (cause) => {
      end();
      const message = `the handler of ${this.#shards} has failed in whenStored: ${reasonOf(cause)}`;
      this.#reporter.report(new HearsayError("failed", message, { cause }));
    });
    if (this.#running.size === 0)
      this.#stopExplaining = this.#runtime.explainDrain(() => `${this.#describe()}: ${advice}`);
    this.#running.add(running);
    inbound(call).followUp(running);
  }

  /** Waits for the running functions, until the timeout or the end of the peer. */
  async finish(timeoutMs: number): Promise<void> {
    const runtime = this.#runtime;
    if (this.#running.size === 0 || runtime.isEnded) return;
    const ended = Promise.withResolvers<void>();
    const stopWatching = runtime.onEnd(ended.resolve);
    const isInTime = await runtime.within(timeoutMs, Promise.race([Promise.all(this.#running), ended.promise]));
    stopWatching();
    if (!isInTime)
      this.#reporter.report(
        new HearsayError("timeout", `${this.#describe()} have not ended within ${timeoutMs} ms: ${advice}`),
      );
  }

  #describe(): string {
    return `functions of whenStored of ${this.#shards} (${this.#running.size})`;
  }
}
