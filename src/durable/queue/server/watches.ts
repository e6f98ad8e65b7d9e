/**
 * The leader's side of `waitFor`: it remembers which jobs each process waits for, and wakes the process when one ends.
 * The outcome is taken from the change that ends the job, so a caller that is already waiting gets it even if retention
 * or a full queue deletes the job at once.
 */
import { repeatDelayMs } from "../group/condition.ts";
import type { Ending } from "../machine/changes.ts";
import { type Job, lists } from "../machine/job.ts";
import type { Queue } from "../machine/queue.ts";
import { type EndingRecord, lostResultPrefix } from "../model/job-ending.ts";
import { doubtfulError, idOf, type JobKey, type Outcome, recordBytes, resultOf } from "../model/records.ts";
import { detailIn } from "../model/trace.ts";
import { type Handlers, watchRenewalMs } from "../protocol/commands.ts";
import { encodeMessage } from "../protocol/messages.ts";
import type { Host } from "./host.ts";

/** A process that has missed this many renewals has no callers left, or is gone. */
const renewalsMissedMax = 3;
/** After this many failed `wake` calls, the process learns of its jobs with its next renewal. */
const wakeFailuresMax = 8;

/** The jobs that one process waits for. */
interface Watch {
  readonly member: string;
  readonly session: string;
  /** The IDs of the jobs that have not ended. */
  readonly open: Set<string>;
  /** The jobs that have ended, until the process confirms that it has them. */
  readonly ended: EndingRecord[];
  /** How many ended jobs the process has confirmed. */
  confirmed: number;
  hasNews: boolean;
  isWaking: boolean;
  cancelExpiry: (() => void) | undefined;
}

function endingOf({ producer, seq }: JobKey, outcome: Outcome | undefined): EndingRecord {
  if (outcome === undefined) return { type: "cancel", producer, seq };
  return resultOf({ producer, seq, version: 0, attempts: 0 }, outcome);
}

function outcomeOf({ tables: { parts } }: Queue, job: Job): Outcome {
  if (job.list === lists.doubtful) return { outcome: "fatal", error: doubtfulError };
  if (job.state === "failed")
    return { outcome: "fatal", error: job.detail, detail: detailIn(parts.value(job, "trace")) };
  const [value, text] = [parts.value(job, "result"), parts.value(job, "error")];
  const isLost = value === "" && text.startsWith(lostResultPrefix);
  return { outcome: "completed", value, detail: isLost ? text.slice(lostResultPrefix.length) : undefined };
}

const wakeRequest = (): Uint8Array => encodeMessage({ op: "wake" } as object);

/** Answers `watch` and `endings`. */
export class Watches {
  readonly #host: Host;
  /** By member name. */
  readonly #watches = new Map<string, Watch>();

  constructor(host: Host) {
    this.#host = host;
  }

  readonly handlers: Handlers<"watch" | "endings"> = {
    watch: ({ job: name, by }, { member }) => {
      const { queue } = this.#host;
      const job = queue.find(name, by);
      if (job === undefined) return { refusal: "missing" };
      // A job whose result is not kept is refused in every state. Otherwise the call would succeed or fail depending on
      // how fast the worker is.
      if (job.keepResultMs === undefined && !queue.entries.settings.keepCompleted && !job.isOfBullmq)
        return { refusal: "wrong-state" };
      if (job.hasEnded) return { records: [endingOf(job, outcomeOf(queue, job))] };
      const { open, session } = this.#renew(this.#watches.get(member) ?? this.#begin(member));
      open.add(idOf(job));
      return { value: { id: idOf(job), session } };
    },

    endings: ({ session, confirmed }, { member }) => {
      const { queue, limits } = this.#host;
      const watch = this.#watches.get(member);
      if (watch === undefined) return { refusal: "missing" };
      this.#renew(watch);
      if (session === watch.session) watch.confirmed += watch.ended.splice(0, confirmed - watch.confirmed).length;
      const records: EndingRecord[] = [];
      let bytes = 0;
      let count = 0;
      for (const ending of watch.ended) {
        const job = queue.get(ending);
        // The job has been retried since it ended, so it is watched again.
        if (job !== undefined && !job.hasEnded) watch.open.add(idOf(job));
        else {
          const latest = job === undefined ? ending : endingOf(job, outcomeOf(queue, job));
          bytes += recordBytes(latest);
          if (bytes > limits.pageBytes && records.length > 0) break;
          records.push(latest);
        }
        count++;
      }
      const hasMore = count < watch.ended.length;
      return { value: { session: watch.session, count: watch.confirmed + count, hasMore }, records };
    },
  };

  applied(endings: readonly Ending[]): void {
    if (this.#watches.size === 0) return;
    for (const { job, outcome } of endings) {
      const id = idOf(job);
      for (const watch of this.#watches.values()) {
        if (!watch.open.delete(id)) continue;
        watch.ended.push(endingOf(job, outcome));
        watch.hasNews = true;
      }
    }
    for (const watch of this.#watches.values()) if (!watch.isWaking) this.#wake(watch, 0);
  }

  /** Wakes all processes, because they can't see that a server has ended if the same replica begins the next. */
  end(): void {
    for (const { member, open, ended } of this.#watches.values())
      if (open.size + ended.length > 0) this.#host.context.call(member, wakeRequest(), () => {});
    this.#watches.clear();
  }

  #begin(member: string): Watch {
    const session = this.#host.newSession();
    const state = { confirmed: 0, hasNews: false, isWaking: false, cancelExpiry: undefined };
    const watch: Watch = { member, session, open: new Set(), ended: [], ...state };
    this.#watches.set(member, watch);
    return watch;
  }

  #renew(watch: Watch): Watch {
    watch.cancelExpiry?.();
    const expire = (): void => void this.#watches.delete(watch.member);
    watch.cancelExpiry = this.#host.context.after(renewalsMissedMax * watchRenewalMs, expire);
    return watch;
  }

  #wake(watch: Watch, failures: number): void {
    const { context } = this.#host;
    watch.isWaking = watch.hasNews && failures < wakeFailuresMax;
    watch.hasNews = false;
    if (!watch.isWaking) return;
    context.call(watch.member, wakeRequest(), (reply) => {
      watch.hasNews ||= reply === undefined;
      if (reply !== undefined) this.#wake(watch, failures);
      else context.after(repeatDelayMs(failures), () => this.#wake(watch, failures + 1));
    });
  }
}
