/**
 * The deployment's clock, by which jobs become due and keys expire.
 *
 * Machines disagree on the time, and a change of leader must not change a delay. So the clock runs at the pace of the
 * monotonic one, followers set it from their leader's messages, and they keep it when they take over. The machine's clock
 * matters in two cases only:
 *
 * - **After a restart**, a replica continues from its machine's clock and the difference that it has stored. If all voters
 *   have restarted, the first to boot may be hours off. So the leader takes the median of their readings, or the earlier of
 *   two, so that no job starts early.
 * - **When it steps forward**, the machine may have slept. But the step may also be a correction or a mistake. The part
 *   that only catches up with the deployment's clock is a correction. Any further part applies at once on a lone replica,
 *   and otherwise only as far as another replica confirms it.
 *
 * A message may have waited for the end of a partition or a stall, and then shows an old time. So of one sender's readings,
 * the one that is furthest ahead counts, and a new leader sets a final clock back only if it is still behind a second later.
 */
import type { ReplicaId } from "../raft/types.ts";

/** Smaller differences between two clocks come from reading one after the other. */
const stepMinMs = 50;
/** Correct clocks of different machines differ by less than this. */
const toleranceMs = 1_000;

/** The paces of two monotonic clocks differ by less than this share. */
const driftShare = 0.001;

/** What a replica tells the others of its clock. */
export interface ClockReading {
  readonly now: number;
  /** How much later it would be if a step of the machine's clock were real. */
  readonly unconfirmedMs: number;
  /** False while the reading comes only from the machine's clock after a restart. */
  readonly isFinal: boolean;
}

/** What the difference between the clocks was before the machine's clock fell behind, and when it did so. */
export interface SkewDoubt {
  readonly skewMs: number;
  /** On the deployment's clock. */
  readonly since: number;
}

/**
 * How far the deployment's clock is ahead of the machine's when a replica starts.
 *
 * Say that a lone machine's clock has gone back by two hours. If that was a correction, the new difference is right, and
 * the old one would lengthen each delay. If it was a mistake that has been undone since, the new one would start jobs
 * early. But in the first case, the old difference gives a time that has already passed, and so the two can be told apart.
 */
export function skewAtStart(skewMs: number, doubt: SkewDoubt | undefined, wallMs: number): number {
  return doubt !== undefined && wallMs + doubt.skewMs >= doubt.since - toleranceMs ? doubt.skewMs : skewMs;
}

/** The clocks of a machine. */
export interface MachineClocks {
  monotonicMs(): number;
  wallMs(): number;
}

/** The clock of one replica. */
export class DeploymentClock {
  /** Set by a step of the machine's clock, or of this one. Whoever reacts to that clears it. */
  hasStepped = false;
  /** Whether this is the only voter and has no learner, so that its machine has the last word. */
  isAlone = true;
  readonly #machine: MachineClocks;
  /** This clock minus the monotonic one. */
  #offsetMs: number;
  /** The machine's clock minus the monotonic one, which changes only in a step. */
  #bootedAt: number;
  /** The offset by this machine's clock alone, which is its part in the median. */
  #firstOffsetMs: number;
  #unconfirmedMs = 0;
  #isFinal = false;
  #isLeading = false;
  /** The term of the leader that has last set this clock, and when it has. */
  #followed: { readonly term: number; readonly atMs: number } | undefined;
  /** The term of the last leader that has been heard, and when that was first. */
  #met: { readonly term: number; readonly atMs: number } | undefined;
  /** The voter whose final clock this one has taken, until a leader sets it. */
  #source: ReplicaId | undefined;
  /** Until the clock is final, the offsets of the other voters' clocks. */
  readonly #othersMs = new Map<ReplicaId, number>();

  /** @param skewMs - how far this clock was ahead of the machine's when the replica last ran */
  constructor(machine: MachineClocks, skewMs: number) {
    this.#machine = machine;
    this.#bootedAt = machine.wallMs() - machine.monotonicMs();
    this.#offsetMs = this.#firstOffsetMs = this.#bootedAt + skewMs;
  }

  get now(): number {
    return Math.floor(this.#machine.monotonicMs() + this.#offsetMs);
  }

  /** How far this clock is ahead of the machine's, as of the last {@link checkMachine}. */
  get skewMs(): number {
    return Math.round(this.#offsetMs - this.#bootedAt);
  }

  get reading(): ClockReading {
    const now =
      this.#isFinal || this.#isLeading ? this.now : Math.floor(this.#machine.monotonicMs() + this.#firstOffsetMs);
    return { now, unconfirmedMs: this.#unconfirmedMs, isFinal: this.#isFinal };
  }

  /** Looks for a step of the machine's clock. */
  checkMachine(): void {
    const bootedAt = this.#machine.wallMs() - this.#machine.monotonicMs();
    const stepMs = bootedAt - this.#bootedAt;
    if (Math.abs(stepMs) < stepMinMs) return;
    const leadMs = Math.max(0, this.skewMs + this.#unconfirmedMs);
    this.#bootedAt = bootedAt;
    this.#firstOffsetMs += stepMs;
    this.#unconfirmedMs = Math.max(0, this.#unconfirmedMs + (stepMs < 0 ? stepMs : Math.max(0, stepMs - leadMs)));
    if (this.isAlone) this.#set(this.now + this.#unconfirmedMs);
    this.hasStepped = true;
  }

  /** Takes the reading in a message of the leader, whose clock never goes back during its term. */
  follow(term: number, { now, isFinal }: ClockReading): void {
    const atMs = this.#machine.monotonicMs();
    const followedAtMs = this.#followed?.term === term ? this.#followed.atMs : Number.NEGATIVE_INFINITY;
    const driftMs = driftShare * (atMs - followedAtMs);
    if (this.#met?.term !== term) this.#met = { term, atMs };
    this.#source = undefined;
    this.#isLeading = false;
    const mayBeLate = this.#followed?.term !== term && this.now - now >= stepMinMs;
    if (this.#isFinal && mayBeLate && atMs - this.#met.atMs < toleranceMs) return;
    this.#followed = { term, atMs };
    this.#isFinal = isFinal;
    this.#set(Math.max(now, this.now - driftMs));
  }

  /** Takes the reading of any other voter. */
  hear(voter: ReplicaId, { now, unconfirmedMs, isFinal }: ClockReading): void {
    const confirmedAt = Math.min(this.now + this.#unconfirmedMs, now + unconfirmedMs);
    if (this.#unconfirmedMs > 0 && confirmedAt - this.now >= stepMinMs) this.#set(confirmedAt);
    if (voter === this.#source && now - this.now >= stepMinMs) this.#set(now);
    if (this.#isFinal) return;
    if (isFinal) {
      this.#source = voter;
      this.#settle(now, true);
    } else this.#othersMs.set(voter, now - this.#machine.monotonicMs());
    if (this.#isLeading && !this.#isFinal) this.#takeMedian();
  }

  /**
   * Fixes the clock for a term of this replica. That must happen before the term's first message, because the followers
   * would keep a wrong time from it.
   *
   * @param voters - how many there are. With fewer than three, no majority can tell which clock is wrong
   */
  lead(voters: number): void {
    this.#isLeading = false;
    if (voters < 3) this.#isFinal = true;
    else if (!this.#isFinal) this.#takeMedian();
    this.#isLeading = true;
  }

  /** Keeps a leader's clock from being behind the time of the last entry. */
  reach(floor: number): void {
    if (floor > this.now) this.#set(floor);
  }

  #takeMedian(): void {
    const monotonicMs = this.#machine.monotonicMs();
    const times = [this.#firstOffsetMs, ...this.#othersMs.values()].map((ms) => monotonicMs + ms).sort((a, b) => a - b);
    const median = times[(times.length - 1) >> 1]!;
    const agreeing = times.filter((time) => Math.abs(time - median) < toleranceMs);
    this.#settle(median, times.length >= 3 || agreeing.length > 1);
  }

  /** A leader never sets its clock back, because jobs that have become due would not become delayed again. */
  #settle(now: number, isFinal: boolean): void {
    const differsMs = now - this.now;
    if (differsMs >= toleranceMs || (differsMs <= -toleranceMs && !this.#isLeading)) this.#set(now);
    this.#isFinal = isFinal;
  }

  #set(now: number): void {
    const stepMs = now - this.now;
    this.#unconfirmedMs = Math.max(0, this.#unconfirmedMs - Math.max(0, stepMs));
    this.#offsetMs += stepMs;
    this.hasStepped ||= Math.abs(stepMs) >= stepMinMs;
  }
}
