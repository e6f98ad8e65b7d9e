/**
 * Decides when a host must look for duplicates of its copies, and which copies wait for that. An *audit* is a survey
 * that all contacts answer, and that leaves no duplicate. Audits are numbered.
 *
 * Specification: docs/internals/protocol/shards.md, "Partitions".
 */
import type { Copy } from "./copy.js";
import type { Runtime } from "./runtime.js";

/** How long calls wait for silent hosts in the audit after a freeze. Another frozen host would delay them for longer. */
const thawMaxMs = 5_000;

/** The wait of calls after a freeze, in which other hosts may have opened this host's shards. */
interface Thaw {
  /** The audit that ends the wait. Infinity until the search for new hosts has ended. */
  audit: number;
  /**
   * The search takes hundreds of milliseconds, in which the process may stall again. So a precaution also ends with this
   * earlier audit if another host takes part, because that host names the new ones.
   */
  readonly earlyAudit: number;
  /** Whether the freeze may well have had no consequences. */
  isPrecaution: boolean;
  /** Whether the next freeze will probably come before the audit is done. */
  readonly isInSeries: boolean;
}

/** The audits of one host. */
export class Audits {
  readonly #runtime: Runtime;
  readonly #changed: () => void;
  readonly #isLastChance: () => boolean;
  #due = 0;
  #done = 0;
  /** The contacts at the last review, by process. */
  #known: ReadonlySet<string> = new Set();
  /**
   * The audit that was due when each used copy was closed. A copy without state is kept until that one is done. Otherwise
   * its duplicate would go unnoticed, and keep answering from a memory that lacks this copy's updates.
   */
  readonly #dueAtClose = new WeakMap<Copy, number>();
  /**
   * A host that has started alone may only have been cut off. When it meets the network, callers can learn of it before
   * it learns of their hosts, and one call to an unused copy would cost the other copy its state. So such calls wait
   * while it is `alone`, then `meeting` the other hosts, and then until the audit of this number is done.
   */
  #isolation: "alone" | "meeting" | number = 0;
  #thaw: Thaw = { audit: 0, earlyAudit: 0, isPrecaution: true, isInSeries: false };
  /** Ends the wait after a freeze. Undefined once it has ended. */
  #cancelWait: (() => void) | undefined;

  /**
   * @param changed - called when an audit has become due, or calls need not wait any longer
   * @param isLastChance - whether the host ends without handing over, so that a call must run now or not on this state
   */
  constructor(runtime: Runtime, changed: () => void, isLastChance: () => boolean) {
    this.#isLastChance = isLastChance;
    this.#runtime = runtime;
    this.#changed = changed;
  }

  /** The number that an audit has if it begins now. */
  get next(): number {
    return this.#due;
  }

  get isDue(): boolean {
    return this.#done < this.#due;
  }

  /** Whether calls still wait for the audit after a freeze, if that is not done. */
  get isThawing(): boolean {
    return this.#cancelWait !== undefined;
  }

  /** Whether the audit after the last freeze is not done. */
  get isThawDue(): boolean {
    return this.#done < this.#thaw.audit;
  }

  /** Whether this host has probably been replaced during a freeze, and is still finding that out. */
  get mayBeReplaced(): boolean {
    return this.isThawing && this.isThawDue && !this.#thaw.isPrecaution;
  }

  /** @param hasWitness - whether another running host has answered the survey */
  finish(audit: number, hasWitness: boolean): void {
    const thaw = this.#thaw;
    this.#done = Math.max(this.#done, audit);
    if (hasWitness && thaw.isPrecaution && audit >= thaw.earlyAudit) thaw.audit = Math.min(thaw.audit, audit);
  }

  knows(process: string): boolean {
    return this.#known.has(process);
  }

  /** A new contact may have been cut off, and have the same shards. @returns whether there is one */
  noteContacts(processes: Iterable<string>): boolean {
    const known = new Set(processes);
    const hasNew = [...known].some((process) => !this.#known.has(process));
    if (hasNew) this.#due++;
    this.#known = known;
    return hasNew;
  }

  /** The host has other peers. @returns whether it has had none, so that it must look for hosts again */
  endSolitude(): boolean {
    if (this.#isolation !== "alone") return false;
    this.#isolation = "meeting";
    return true;
  }

  /** The host has looked for other hosts. */
  discovered(isAlone: boolean): void {
    if (isAlone) this.#isolation = "alone";
    else if (this.#isolation === "meeting") this.#isolation = ++this.#due;
  }

  /**
   * The process has been frozen.
   *
   * @param discover - searches for the hosts that have started meanwhile
   * @param awaitGossip - see `Contacts.awaitGossip`
   */
  thaw(
    discover: () => Promise<void>,
    awaitGossip: (limitMs: number) => Promise<void>,
    { isPrecaution, isInSeries }: Pick<Thaw, "isPrecaution" | "isInSeries">,
  ): void {
    // The calls already wait for a better reason, and a series must not keep that audit from ending.
    if (isInSeries && this.isThawDue && !this.#thaw.isPrecaution) return;
    const earlyAudit = isPrecaution ? ++this.#due : Infinity;
    const thaw: Thaw = { audit: Infinity, earlyAudit, isPrecaution, isInSeries };
    this.#thaw = thaw;
    const search = async (isLast: boolean): Promise<void> => {
      await discover();
      if (thaw.audit !== Infinity) return;
      this.#due++;
      if (isLast) thaw.audit = this.#due;
      this.#changed();
    };
    // A host that was probably declared dead can't trust its first search. It still surveys at once, because a contact
    // that refuses it prolongs the wait.
    void search(isPrecaution);
    if (!isPrecaution) void awaitGossip(thawMaxMs).then(() => search(true));
    this.#prolongThaw();
    this.#changed();
  }

  /** A contact has refused this host as dead. */
  noteDisowned(): void {
    this.#thaw.isPrecaution = false;
    this.#prolongThaw();
  }

  /** Lets calls wait anew for the audit after a freeze, if that is not done. */
  #prolongThaw(): void {
    if (!this.isThawDue) return;
    this.#cancelWait?.();
    this.#cancelWait = this.#runtime.after(thawMaxMs, () => {
      this.#cancelWait = undefined;
      this.#changed();
    });
  }

  /** Whether another host may have opened the copy's shard during a freeze, as far as this host has found out. */
  mayBeStale(copy: Copy): boolean {
    if (copy.idleSince === undefined || !this.isThawDue) return false;
    // A host that ends, or computes in one long block after another, can't finish the audit in time for its calls.
    return !(this.#thaw.isPrecaution && (this.#thaw.isInSeries || this.#isLastChance()));
  }

  noteClose(copy: Copy): void {
    if (copy.isUsed) this.#dueAtClose.set(copy, this.#due);
  }

  /** Whether a closed copy must be kept for an audit. */
  needs(copy: Copy): boolean {
    return this.#done < (this.#dueAtClose.get(copy) ?? 0);
  }

  /** Whether a call to an open copy must wait for an audit. */
  delaysCall(copy: Copy, isOwnCall: boolean): boolean {
    if (this.isThawing && this.mayBeStale(copy)) return true;
    const isolation = this.#isolation;
    if (copy.isUsed || (isolation === "alone" && isOwnCall)) return false;
    return typeof isolation !== "number" || this.#done < isolation;
  }
}
