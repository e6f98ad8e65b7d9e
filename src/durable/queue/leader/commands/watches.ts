/**
 * The leader's side of `waitFor`: it remembers which jobs each process waits for, and wakes the process when one ends.
 *
 * A watch is only in this leader's memory, and refers to the stored job itself. So a caller that is already waiting gets
 * the result even if retention or a full queue deletes the job at once.
 */

import { repeatDelayMs } from "../../group/condition.ts";
import { endingOf, hasEnded } from "../../model/job-ending.ts";
import type { StoredJob } from "../../model/job-index.ts";
import { idOf, isOfBullmq, keepResultMsOf, keyOf, type QueueRecord, recordBytes } from "../../model/records.ts";
import { type Handlers, watchRenewalMs } from "../../protocol/commands.ts";
import type { Term } from "../../replication/term.ts";

/** A process that has missed this many renewals has no callers left, or is gone. */
const renewalsMissedMax = 3;
/**
 * After this many failed `wake` calls, the leader stops trying. The process then learns of its jobs with its next
 * renewal.
 */
const wakeFailuresMax = 8;

/** The jobs that one process waits for. */
interface Watch {
  readonly member: string;
  readonly session: string;
  /** The jobs that have not ended, by ID. */
  readonly open: Map<string, StoredJob>;
  /** The jobs that have ended, until the process confirms that it has them. */
  readonly ended: StoredJob[];
  /** How many ended jobs the process has confirmed. */
  confirmed: number;
  hasNews: boolean;
  isWaking: boolean;
  cancelExpiry: (() => void) | undefined;
}

/** Answers `watch` and `endings`. */
export class Watches {
  readonly #term: Term;
  /** By member name. */
  readonly #watches = new Map<string, Watch>();
  readonly #awaitsCopy: () => boolean;

  /** @param awaitsCopy - whether a running replica has yet to be merged */
  constructor(term: Term, awaitsCopy: () => boolean) {
    this.#awaitsCopy = awaitsCopy;
    this.#term = term;
  }

  readonly handlers: Handlers<"watch" | "endings"> = {
    watch: ({ job: name, by, wasSeen }, { member }) => {
      const { store } = this.#term.copy;
      const job = store.find(name, by);
      if (job === undefined) {
        // A leader answers reads while it merges a replica that has joined late, as when a machine joins new ones.
        const mayArrive = (wasSeen || this.#awaitsCopy()) && !store.knows(keyOf(name));
        return { refusal: mayArrive ? "unmerged" : "missing" };
      }
      const { record } = job;
      // A job whose result is not kept is refused in every state. Otherwise the call would succeed or fail depending on
      // how fast the worker is.
      if (keepResultMsOf(record) === undefined && !store.entries.settings.keepCompleted && !isOfBullmq(record))
        return { refusal: "wrong-state" };
      if (hasEnded(job)) return { records: [endingOf(job)] };
      const { open, session } = this.#renew(this.#watches.get(member) ?? this.#begin(member));
      open.set(idOf(record), job);
      return { value: { id: idOf(record), session } };
    },

    endings: ({ session, confirmed }, { member }) => {
      const watch = this.#watches.get(member);
      if (watch === undefined) return { refusal: "missing" };
      this.#renew(watch);
      if (session === watch.session) watch.confirmed += watch.ended.splice(0, confirmed - watch.confirmed).length;
      const records: QueueRecord[] = [];
      let bytes = 0;
      let count = 0;
      for (const ended of watch.ended) {
        const job = this.#current(ended);
        if (hasEnded(job)) {
          const ending = endingOf(job);
          bytes += recordBytes(ending);
          if (bytes > this.#term.group.pageBytes && records.length > 0) break;
          records.push(ending);
          // The job has been retried since it ended, so it is watched again.
        } else watch.open.set(idOf(job.record), job);
        count++;
      }
      const hasMore = count < watch.ended.length;
      return { value: { session: watch.session, count: watch.confirmed + count, hasMore }, records };
    },
  };

  /** Checks whether a record that the leader has just applied ends a watched job. */
  written(record: QueueRecord): void {
    if (this.#watches.size === 0 || (record.type !== "state" && record.type !== "removal" && record.type !== "done"))
      return;
    const id = idOf(record);
    for (const watch of this.#watches.values()) this.#check(watch, id);
  }

  /** Checks all watched jobs, because a merge may have ended any of them. */
  merged(): void {
    for (const watch of this.#watches.values()) for (const id of watch.open.keys()) this.#check(watch, id);
  }

  /** Wakes all processes, because they can't see that a term has ended if the same replica begins the next. */
  end(): void {
    for (const watch of this.#watches.values()) {
      watch.cancelExpiry?.();
      if (watch.open.size + watch.ended.length > 0) void this.#term.group.wake(watch.member);
    }
    this.#watches.clear();
  }

  #begin(member: string): Watch {
    const watch: Watch = {
      member,
      session: this.#term.group.newSession(),
      open: new Map(),
      ended: [],
      confirmed: 0,
      hasNews: false,
      isWaking: false,
      cancelExpiry: undefined,
    };
    this.#watches.set(member, watch);
    return watch;
  }

  #renew(watch: Watch): Watch {
    watch.cancelExpiry?.();
    watch.cancelExpiry = this.#term.group.schedule.after(renewalsMissedMax * watchRenewalMs, () =>
      this.#watches.delete(watch.member),
    );
    return watch;
  }

  #current(job: StoredJob): StoredJob {
    return this.#term.copy.store.get(job.record) ?? job;
  }

  #check(watch: Watch, id: string): void {
    const job = watch.open.get(id);
    if (job === undefined || !hasEnded(this.#current(job))) return;
    watch.open.delete(id);
    watch.ended.push(this.#current(job));
    watch.hasNews = true;
    if (!watch.isWaking) void this.#wake(watch);
  }

  async #wake(watch: Watch): Promise<void> {
    const { group, changes } = this.#term;
    watch.isWaking = true;
    // Waiting for a microtask lets the leader write the rest of the change, which may end more jobs.
    await undefined;
    for (let failures = 0; watch.hasNews && failures < wakeFailuresMax && !changes.isEnded;) {
      watch.hasNews = false;
      if (await group.wake(watch.member)) continue;
      watch.hasNews = true;
      await changes.until(() => false, repeatDelayMs(failures++));
    }
    watch.isWaking = false;
  }
}
