/**
 * A worker that claims its jobs and chooses their next state, as the BullMQ backend does. The public API has no such
 * worker. It follows the retry policy of assigned jobs, so that the same checks apply to both.
 */

import type { Endpoint } from "../../../src/durable/queue/endpoint/endpoint.ts";
import { registryOf } from "../../../src/durable/queue/local-queues.ts";
import type { AttributeValues } from "../../../src/durable/queue/model/attributes.ts";
import { idOf, nameOf, settingsOf } from "../../../src/durable/queue/model/records.ts";
import type { JobView } from "../../../src/durable/queue/model/views.ts";
import type { Destination } from "../../../src/durable/queue/protocol/commands.ts";
import type { Job, QueueSettings } from "../../../src/durable/queue/types.ts";
import type { Grant } from "../../../src/durable/queue/worker/claims.ts";
import type { Peer } from "../../../src/peer/api/peer.ts";
import { type Host, rejectionOf } from "../common/host.ts";
import type { Labelled } from "../common/payloads.ts";

/** A job fails when it has lost more claims than this. */
export const stallsMax = 2;
/** The error of a job that has lost more than {@link stallsMax} claims. */
export const stalledError = "stalled too often";
const leaseMs = 30_000;

/** What the application's handler needs of a job, whether it was assigned or claimed. */
export type Attempt = Labelled & Pick<Job, "id" | "key" | "attempt" | "signal">;

type Handler = (attempt: Attempt) => Promise<string>;
type Verdict = readonly [Destination, AttributeValues];

/** Claims and runs jobs in one process. The queue must be open before it is constructed. */
export class ClaimingWorker {
  readonly #peer: Peer;
  readonly #host: Host;
  readonly #endpoint: Endpoint;
  readonly #settings: QueueSettings;
  readonly #handler: Handler;
  readonly #running = new Set<AbortController>();
  #state: "working" | "draining" | "closed" = "working";
  #tokens = 0;

  constructor(peer: Peer, host: Host, settings: QueueSettings, handler: Handler) {
    this.#peer = peer;
    this.#host = host;
    this.#endpoint = registryOf<Endpoint>(peer).byName.get("jobs")!;
    this.#settings = settings;
    this.#handler = handler;
  }

  /** Works until the peer drains or closes. */
  start(concurrency: number): void {
    const { worker, group } = this.#endpoint;
    const loops = Promise.all(Array.from({ length: concurrency }, () => this.#loop()));
    this.#peer.onDrain(async () => {
      this.#state = "draining";
      worker.claims.changes.notify();
      await loops;
      worker.claims.close(this);
    });
    group.hooks.onClose(async () => {
      this.#state = "closed";
      for (const controller of this.#running) controller.abort();
    });
  }

  readonly #wantsJobs = (): boolean => this.#state === "working" && !this.#endpoint.group.changes.isEnded;

  async #loop(): Promise<void> {
    const { claims } = this.#endpoint.worker;
    let finishing: Promise<unknown> | undefined;
    while (this.#wantsJobs()) {
      const { wakeUps } = claims;
      const token = `${this.#host.number}:${++this.#tokens}`;
      const terms = { token, claimer: "", leaseMs, at: this.#clockMs, maxCrashes: stallsMax };
      // A result and the next claim travel in one request.
      const [grant] = await Promise.all([claims.claim(this, terms, this.#wantsJobs), finishing]);
      const { job, limitedMs } = grant;
      // BullMQ also polls. That would hide a lost wake-up, so this worker does not.
      if (job === undefined)
        await claims.changes.until(() => claims.wakeUps !== wakeUps || !this.#wantsJobs(), limitedMs);
      else if (this.#state !== "closed") finishing = this.#finish(job, token, await this.#run(job, grant));
    }
    await finishing;
  }

  async #finish({ record }: JobView, token: string, verdict: Verdict): Promise<void> {
    if (this.#state === "closed") return;
    try {
      await this.#endpoint.worker.claims.finish(nameOf(record), token, ...verdict);
    } catch (error) {
      if (rejectionOf(error).code !== "closed") throw error;
    }
  }

  async #run({ record, state }: JobView, { isOverCrashLimit }: Grant): Promise<Verdict> {
    if (isOverCrashLimit) return this.#failed(stalledError);
    const { headers = {}, timeoutMs, attempts, backoff } = settingsOf(record);
    const attempt = state!.attempts;
    const payload = Uint8Array.from(record.payload, (letter) => letter.charCodeAt(0));
    const controller = new AbortController();
    const { signal } = controller;
    this.#running.add(controller);
    if (timeoutMs !== undefined)
      void this.#host.sleep(timeoutMs).then(() => controller.abort(new Error("it has timed out")));
    try {
      const result = await this.#handler({
        id: idOf(record),
        key: record.key || undefined,
        attempt,
        signal,
        payload,
        headers,
      });
      const keep = this.#settings.keepCompleted ?? { count: 0 };
      return [{ to: "completed", at: this.#clockMs, keep }, { result: JSON.stringify(result) }];
    } catch (error) {
      const { message } = error as Error;
      if (error instanceof this.#host.AnswerError || attempt >= attempts!) return this.#failed(message);
      const delayMs = Math.min(backoff!.maxMs, backoff!.initialMs * 2 ** (attempt - 1));
      return [{ to: "waiting", delayMs, isFirst: false, usesAttempt: true }, { error: message }];
    } finally {
      this.#running.delete(controller);
    }
  }

  #failed(error: string): Verdict {
    return [{ to: "failed", at: this.#clockMs, keep: this.#settings.keepFailed ?? {} }, { error }];
  }

  get #clockMs(): number {
    return Math.floor(this.#endpoint.group.schedule.clockMs());
  }
}
