/** The jobs of a transaction, which a queue's handle prepares as for `add`, but which a store sends. */
import { HearsayError } from "../../../peer/api/errors.ts";
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { Endpoint } from "../endpoint/endpoint.ts";
import type { JobRecord } from "../model/records.ts";
import { titleOf } from "../model/store-name.ts";
import { encodePage } from "../protocol/codec.ts";
import type { AddOptions } from "../types.ts";

/** The handle's method. The symbol is global, because a process may load several copies of this module. */
export const stageKey: unique symbol = Symbol.for("hearsay.queues.stage");

/** A job that is checked, and has its ID. Whoever has staged it must {@link StagedJob.settle} it. */
export class StagedJob {
  readonly queue: string;
  /** Set while an interceptor has yet to pass the job on. It rejects if the interceptor refuses the job. */
  intercepting: Promise<void> | undefined;
  readonly #result = Promise.withResolvers<string>();
  #record: JobRecord;

  /**
   * @param recordOf - checks the options, and makes the job's record
   * @throws HearsayError `bad-option`, `bad-payload`, `too-large`
   */
  constructor(
    { group, client, openAdds }: Endpoint,
    payload: Uint8Array | string,
    options: AddOptions,
    recordOf: (options: AddOptions) => JobRecord,
  ) {
    const passed = Promise.withResolvers<void>();
    let isPassed = false;
    this.queue = group.queue;
    this.#record = { ...recordOf(options), seq: client.jobNumbers.next() };
    const adding = openAdds.track((onSent) =>
      group.hooks.interceptors.sending("dispatch", group.queue, payload, options, (changed) => {
        if (changed !== options) this.#record = { ...recordOf(changed), seq: this.#record.seq };
        onSent(this.#record);
        isPassed = true;
        passed.resolve();
        return this.#result.promise;
      }),
    );
    const dropped = (): void =>
      passed.reject(new HearsayError("failed", `an interceptor has not passed on the job for ${titleOf(this.queue)}`));
    adding.then(dropped, passed.reject);
    // The transaction reports its errors to its caller.
    for (const { promise } of [passed, this.#result]) promise.catch(() => {});
    this.intercepting = isPassed ? undefined : passed.promise;
  }

  get record(): JobRecord {
    return this.#record;
  }

  /** The record as a page of its own. */
  encode(): Uint8Array {
    return encodePage([this.#record], 0);
  }

  /** Tells interceptors and listeners the ID of the job or of its duplicate, or why it was not added. */
  settle(outcome: { readonly id: string } | { readonly error: unknown }): void {
    if ("id" in outcome) this.#result.resolve(outcome.id);
    else this.#result.reject(outcome.error);
  }
}

/**
 * @param hooks - those of the store's peer
 * @throws HearsayError `bad-option`, `bad-payload`, `too-large`, `closed`
 */
export function stageJob(queue: unknown, hooks: ExtensionHooks, payload: unknown, options: AddOptions): StagedJob {
  const stage: unknown = Reflect.get(Object(queue), stageKey);
  if (typeof stage !== "function") throw new HearsayError("bad-option", "add needs a queue from `await openQueue()`");
  return stage.call(queue, hooks, payload, options);
}
