/** What really happens to the shards of a run, and the guarantees that each event must keep. */
import type { Guarantee } from "../common/checks/violation.ts";
import type { Outcome } from "../report.ts";

/** One opening of a shard, until it has closed or its host has ended. */
export interface Opening {
  readonly host: string;
  readonly shard: number;
  readonly signal: AbortSignal;
  isClosed: boolean;
}

/** Records the events of a run as lines, and collects its violations. */
export class Ledger {
  readonly lines: object[] = [];
  readonly violations: Outcome["violations"][number][] = [];
  /** The hosts that have crashed or closed, and those that are frozen. */
  readonly halted = new Set<string>();
  /** Set by the first split or freeze. From then on, a live host may count as dead. */
  hasSplit = false;
  /** Until when each host that has resumed may rely on a lease that its declared pause has extended. */
  readonly extendedUntil = new Map<string, number>();
  readonly #now: () => number;
  readonly #hasMajority: boolean;
  /** The latest opening of each shard. */
  readonly #latest = new Map<number, Opening>();
  readonly #openings = new Set<Opening>();
  readonly #ran = new Set<number>();
  #hasLostHost = false;

  constructor(now: () => number, hasMajority: boolean) {
    this.#now = now;
    this.#hasMajority = hasMajority;
  }

  /** Whether nothing has happened that may lose a state or fail a call. */
  get isFaultless(): boolean {
    return !this.#hasLostHost && !this.hasSplit;
  }

  /** The shards that run now. */
  get running(): Opening[] {
    return [...this.#openings].filter(({ signal }) => !signal.aborted);
  }

  /** Whether a host may not know yet that it has been replaced, so that its signals are late. */
  mayBeUnaware(host: string): boolean {
    return this.halted.has(host) || this.#now() <= (this.extendedUntil.get(host) ?? -1);
  }

  record(line: object): void {
    this.lines.push({ at: this.#now(), ...line });
  }

  violate(promise: Guarantee, message: string): void {
    this.violations.push({ promise, message, lines: this.lines.slice(-2) });
  }

  /** A host has crashed, or closes without a drain. */
  lost(host: string): void {
    this.#hasLostHost = true;
    this.halted.add(host);
  }

  opened(opening: Opening): void {
    const { host, shard } = opening;
    this.record({ event: "opened", host, shard });
    for (const other of this.#openings) {
      const mustClose = !this.hasSplit && !this.halted.has(other.host);
      const isOver = other.signal.aborted && (other.isClosed || !mustClose);
      if (isOver) this.#openings.delete(other);
      else if (other.shard === shard && this.isExclusive && !this.mayBeUnaware(other.host)) {
        this.violate("one host at a time", `${host} opens shard ${shard}, which ${other.host} has not closed`);
      }
    }
    this.#latest.set(shard, opening);
    this.#openings.add(opening);
  }

  /** A call reaches its shard. One that began before a freeze may still run after it, but no other. */
  began(opening: Opening, call: number): void {
    const { host, shard } = opening;
    if (this.#latest.get(shard) !== opening && this.isExclusive)
      this.violate("one host at a time", `${host} begins call ${call} on its old copy of shard ${shard}`);
  }

  /** A call changes the state of its shard. */
  ran(opening: Opening, call: number): void {
    const { host, shard } = opening;
    this.record({ event: "ran", host, shard, call });
    if (this.#ran.has(call)) this.violate("at most once", `call ${call} runs again at ${host}`);
    this.#ran.add(call);
    const mayFinish = opening.signal.aborted || this.mayBeUnaware(host);
    if (
      (opening.isClosed && this.isFaultless) ||
      (this.#latest.get(shard) !== opening && this.isExclusive && !mayFinish)
    ) {
      this.violate("one host at a time", `${host} runs call ${call} in shard ${shard}, which has moved on`);
    }
  }

  /** Whether a shard or a task must run only once. */
  get isExclusive(): boolean {
    return !this.hasSplit || this.#hasMajority;
  }
}
