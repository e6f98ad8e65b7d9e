/** What really happens to the shards of a run, and the guarantees that each event must keep. */
import type { Guarantee } from "../common/checks/violation.js";
import type { Outcome } from "../report.js";

/** One opening of a shard, until it is saved or its host has ended. */
export interface Opening {
  readonly host: string;
  readonly shard: number;
  readonly signal: AbortSignal;
  isSaved: boolean;
}

interface ShardRecord {
  /** The id of the last call that has run. A saved state carries it. */
  lastCall: number;
  latest?: Opening;
  /** The value of `#losses` when the latest opening began to be taken. */
  losses: number;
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
  /** The host whose copies must yield, from its freeze until the next one. */
  yielding: string | undefined;
  readonly #now: () => number;
  readonly #hasMajority: boolean;
  readonly #shards = new Map<number, ShardRecord>();
  readonly #openings = new Set<Opening>();
  readonly #ran = new Set<number>();
  /** Counts the crashes and closes. Each of them may cost a shard its state once. */
  #losses = 0;

  constructor(now: () => number, hasMajority: boolean) {
    this.#now = now;
    this.#hasMajority = hasMajority;
  }

  /** Whether nothing has happened that may lose a state or fail a call. */
  get isFaultless(): boolean {
    return this.#losses === 0 && !this.hasSplit;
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
    this.#losses++;
    this.halted.add(host);
  }

  /** @param savedCall - the last call that the saved state has seen, if there is a state */
  opened(opening: Opening, savedCall: number | undefined): void {
    const { host, shard } = opening;
    const record = this.#shards.get(shard) ?? { lastCall: 0, losses: 0 };
    this.record({ event: "opened", host, shard, savedCall });
    for (const other of this.#openings) {
      const needsSave = !this.hasSplit && !this.halted.has(other.host);
      const isOver = other.signal.aborted && (other.isSaved || !needsSave);
      if (isOver) this.#openings.delete(other);
      else if (other.shard === shard && this.isExclusive && !this.mayBeUnaware(other.host)) {
        this.violate("one host at a time", `${host} opens shard ${shard}, which ${other.host} has not closed`);
      }
    }
    if (savedCall !== record.lastCall && this.#harmsOthers(record)) {
      const previous = record.latest!.host;
      this.violate("one host harms only itself", `${host} opens shard ${shard} without the updates of ${previous}`);
    }
    if (savedCall === undefined) {
      if (record.latest !== undefined && record.losses === this.#losses && !this.hasSplit) {
        this.violate("state moves with its shard", `${host} opens shard ${shard} without state, and no host was lost`);
      }
      Object.assign(record, { lastCall: 0, losses: this.#losses });
    } else if (savedCall !== record.lastCall && this.isExclusive) {
      const calls = `call ${savedCall}, but call ${record.lastCall} has run`;
      this.violate("no older state", `${host} opens shard ${shard} with the state after ${calls}`);
    }
    this.#shards.set(shard, Object.assign(record, { latest: opening }));
    this.#openings.add(opening);
  }

  /** A call reaches its shard. One that began before a freeze may still run after it, but no other. */
  began(opening: Opening, call: number): void {
    const { host, shard } = opening;
    const record = this.#shards.get(shard)!;
    if (record.latest === opening) return;
    const message = `${host} begins call ${call} on its old copy of shard ${shard}`;
    if (this.isExclusive) this.violate("one host at a time", message);
    else if (host === this.yielding && this.#harmsOthers(record)) this.violate("one host harms only itself", message);
  }

  /** A call changes the state of its shard. */
  ran(opening: Opening, call: number): void {
    const { host, shard } = opening;
    const record = this.#shards.get(shard)!;
    this.record({ event: "ran", host, shard, call });
    if (this.#ran.has(call)) this.violate("at most once", `call ${call} runs again at ${host}`);
    this.#ran.add(call);
    if (record.latest === opening) record.lastCall = call;
    const mayFinish = opening.signal.aborted || this.mayBeUnaware(host);
    if (opening.isSaved || (record.latest !== opening && this.isExclusive && !mayFinish)) {
      this.violate("one host at a time", `${host} runs call ${call} in shard ${shard}, which has moved on`);
    }
  }

  /** Whether the shard has updates from a healthy host, while another one is or has been frozen. */
  #harmsOthers({ latest, lastCall }: ShardRecord): boolean {
    return this.yielding !== undefined && lastCall !== 0 && latest!.host !== this.yielding;
  }

  /** Whether a shard or a task must run only once. */
  get isExclusive(): boolean {
    return !this.hasSplit || this.#hasMajority;
  }
}
