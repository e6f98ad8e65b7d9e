/**
 * The times in which a guarantee does not apply. Each begins with a fault, or with an act of the operator, at a call of
 * `Deployment.excuse`. These are the only excuses from the sequential model:
 *
 * - A recovery excuses the order of calls, and the loss of the jobs that were added during that operation. After
 *   `comeback`, those are only the jobs since the last returning voter began to stop. After `refound`, they don't
 *   include the jobs that the new machines have accepted.
 * - The order is excused if voters return after a recovery.
 * - The restore of all disks excuses the calls since their backup.
 * - Damage to the only disk is excused until its report, if that names a loss. A job or a schedule may be lost, or a key be
 *   wrong, only if the damaged page or entry has its key, or serves all keys. The order of a queue's calls is excused
 *   for all its jobs, because a lost entry changes when the others start.
 * - The order is excused if new machines are given only each other's addresses, and so found a second deployment.
 */
import type { Reach } from "../common/databases.ts";
import type { Period } from "../queues/model/periods.ts";

/** What is excused. */
export type Excused =
  /** Copies may diverge, so calls need not follow the model. */
  | "order"
  /** A recovery may lose the jobs that were added. */
  | "loss"
  /** A job's success may not have been stored. */
  | "repeats";

/** The excuses of one run. Each ends when the queue is healthy again, at the latest. */
export class Excuses {
  readonly #all: { readonly what: Excused; readonly fromMs: number; toMs: number; readonly reach?: Reach }[] = [];

  /** Whether an excuse of this kind has begun, and not ended. */
  isOpen(what: Excused): boolean {
    return this.covers(what, Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY);
  }

  begin(what: Excused, fromMs: number, toMs: number = Number.POSITIVE_INFINITY): void {
    this.#all.push({ what, fromMs, toMs });
  }

  /** Excuses all earlier calls whose keys the damage may have hit. */
  addDamage(toMs: number, reach: Reach): void {
    for (const what of ["order", "loss", "repeats"] as const) this.#all.push({ what, fromMs: 0, toMs, reach });
  }

  /** Whether damage may have hit a key, and has been reported as a loss. */
  isDamaged(key: string): boolean {
    return this.#all.some(({ reach }) => reach?.(key));
  }

  /** The excuses that apply to the calls on these keys. */
  forKeys(keys: readonly string[]): Excuses {
    const own = new Excuses();
    own.#all.push(...this.#all.filter(({ reach }) => reach === undefined || keys.some(reach)));
    return own;
  }

  endAll(atMs: number): void {
    for (const excuse of this.#all) excuse.toMs = Math.min(excuse.toMs, atMs);
  }

  /** Whether an excuse applies at any moment between two times. */
  covers(what: Excused, fromMs: number, toMs: number): boolean {
    return this.#all.some((one) => one.what === what && one.fromMs <= toMs && fromMs <= one.toMs);
  }

  /** The times in which these excuses apply. */
  spansOf(...kinds: readonly Excused[]): [fromMs: number, toMs: number][] {
    return this.#all.filter(({ what }) => kinds.includes(what)).map(({ fromMs, toMs }) => [fromMs, toMs]);
  }

  /** The periods in which the queue must behave like a single server. */
  get periods(): Period[] {
    const gaps = this.#all.filter(({ what }) => what === "order");
    return [0, ...gaps.map(({ toMs }) => toMs)].map((fromMs, index) => ({
      fromMs,
      toMs: gaps[index]?.fromMs ?? Number.POSITIVE_INFINITY,
      excusesRead: () => false,
    }));
  }
}
