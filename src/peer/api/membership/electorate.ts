/** The option `atLeast` of one election: whether enough candidates are in contact for this process to take part. */
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import type { Schedule } from "../scheduling/schedule.ts";
import type { Candidates } from "./candidates.ts";
import { leaseMs, type Pings } from "./pings.ts";
import { Quorum } from "./quorum.ts";

/**
 * After a partition, single peers answer before gossip has said who runs the task by now. A process that took part at
 * once would start a second run, so its contact must first last this long.
 */
export const settleMs = 5_000;
/** A wait for more candidates is logged after this long. Processes that start together need a moment to meet. */
const reportAfterMs = 5_000;

/** What an electorate needs from its peer. */
export interface ElectorateSources {
  readonly schedule: Schedule;
  readonly pings: Pings;
  readonly candidates: Pick<Candidates, "lastDeathAt">;
  reviewSoon(): void;
  reportStall(message: string): void;
}

/**
 * - `short`: too few candidates are listed, or too few answer. The process must stay out of the election.
 * - `listed`: enough are listed, but their contact is not confirmed. The process may claim the task, but not run it.
 * - `confirmed`: enough are in contact.
 */
export type ElectorateState = "short" | "listed" | "confirmed";

/** How much an election depends on contact: not at all as a standby, soon during a claim, and now while it runs. */
export type ContactNeed = "none" | "soon" | "now";

/** Counts the candidates of one election. Only a process that claims or runs the task, or is cut off, sends anything. */
export class Electorate {
  readonly atLeast: number;
  readonly #name: string;
  readonly #sources: ElectorateSources;
  /** Set while the election depends on contact. */
  #quorum: Quorum | undefined;
  #isCutOff = false;
  /** The other candidates, as of the last review. */
  #others: readonly PeerId[] = [];
  /** Since when enough candidates have been in contact without a break. */
  #confirmedAt: number | undefined;
  #cancelReport: (() => void) | undefined;

  constructor(name: string, atLeast: number, sources: ElectorateSources) {
    this.#name = name;
    this.atLeast = atLeast;
    this.#sources = sources;
  }

  /** For how long enough candidates have been in contact without a break. */
  get contactMs(): number {
    return this.#confirmedAt === undefined ? 0 : this.#sources.schedule.now - this.#confirmedAt;
  }

  /** How many of the other candidates have answered a poll, given the peers that have not. */
  answersWithout(silent: readonly PeerId[]): "all" | "enough" | "too-few" {
    const missing = new Set(silent);
    const answers = this.#others.filter((id) => !missing.has(id)).length;
    if (answers + 1 < this.atLeast) return "too-few";
    return answers === this.#others.length ? "all" : "enough";
  }

  /** @param others - the other candidates in the member list */
  review(others: readonly PeerId[], need: ContactNeed): ElectorateState {
    const { schedule, reportStall } = this.#sources;
    this.#others = others;
    const state = this.#stateWith(others, need);
    // While a regained contact settles, no candidate is missing.
    if (state !== "short" || this.#confirmedAt !== undefined) this.#stopReport();
    else {
      const task = `the elected task ${JSON.stringify(this.#name)}`;
      this.#cancelReport ??= schedule.after(reportAfterMs, () =>
        reportStall(`${task} waits until ${this.atLeast} of its candidates are in contact, counting this process`),
      );
    }
    return state;
  }

  /** The process has left the election, for now or for good. */
  rest(): void {
    this.#endContact();
    this.#stopReport();
  }

  #stateWith(others: readonly PeerId[], need: ContactNeed): ElectorateState {
    const { schedule, candidates, reviewSoon } = this.#sources;
    const isListed = others.length + 1 >= this.atLeast;
    // Dead peers may be on the other side of a partition.
    if (!isListed) this.#isCutOff ||= candidates.lastDeathAt !== undefined;
    if (!isListed || (need === "none" && !this.#isCutOff)) {
      this.#endContact();
      return isListed ? "listed" : "short";
    }
    this.#quorum ??= this.#beginContact();
    if (this.#quorum.check() === "none") {
      this.#confirmedAt = undefined;
      this.#isCutOff ||= need === "now";
      return this.#isCutOff ? "short" : "listed";
    }
    if (this.#confirmedAt === undefined) {
      this.#confirmedAt = schedule.now;
      schedule.after(settleMs, reviewSoon);
    }
    this.#isCutOff &&= this.contactMs < settleMs;
    return this.#isCutOff ? "short" : "confirmed";
  }

  #beginContact(): Quorum {
    const { schedule, pings, reviewSoon } = this.#sources;
    const quorum = new Quorum(schedule, {
      atLeast: this.atLeast,
      leaseMs,
      contacts: () => this.#others,
      ping: (id) => pings.ping(id as PeerId),
      changed: reviewSoon,
    });
    quorum.renew();
    return quorum;
  }

  #endContact(): void {
    this.#quorum?.stop();
    this.#quorum = undefined;
    this.#confirmedAt = undefined;
  }

  #stopReport(): void {
    this.#cancelReport?.();
    this.#cancelReport = undefined;
  }
}
