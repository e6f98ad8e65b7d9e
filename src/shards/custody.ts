/**
 * Keeps each shard to one copy: this host's claims and copies, its surveys, and its replies to other hosts.
 *
 * Specification, with the safety argument: docs/internals/protocol/shards.md.
 */
import { json, type PeerState } from "../index.js";
import type { Audits } from "./audits.js";
import type { Report } from "./contacts.js";
import { Copy, type CopySources } from "./copy.js";
import { type DuplicateSources, Duplicates } from "./duplicates.js";
import { Handover, type HandoverSources } from "./handover.js";
import { type Control, copiesOf, type Holdings, type Parked, processOf, refusals } from "./protocol.js";
import { type LeaseState, mayHideLease } from "./quorum.js";
import { Transfers } from "./transfer.js";

/** Beginning to take a thousand shards at once would block the event loop. */
const takesPerTurn = 100;
/** A survey that a contact has not answered by then is repeated. */
const surveyTimeoutMs = 5_000;
/** A leaving host waits less, and at most a quarter of its drain's remaining time, because its offers come after that. */
const leavingSurveyMinMs = 100;
const leavingSurveyMaxMs = 2_000;

/** What the custody needs from its host. */
export interface CustodySources extends CopySources, DuplicateSources, HandoverSources {
  readonly count: number;
  readonly atLeast: number;
  readonly audits: Audits;
  /** Whether this host should run the shard now. */
  isWanted(shard: number): boolean;
  phase(): "starting" | "hosting" | "leaving" | "ended";
  /** Acts on a freeze or the end of the lease that has gone unnoticed so far. */
  catchUp(): LeaseState;
}

/** The outcome of {@link Custody.round}. */
export interface Round {
  /** Whether all contacts have answered, and all duplicates are resolved. */
  readonly isAudited: boolean;
  /** Whether another running host has answered. */
  readonly hasWitness?: boolean;
  /** What has kept the round from finishing, if anything has. */
  readonly blocker: string | undefined;
}

/** The claims and copies of one host. */
export class Custody {
  readonly copies = new Map<number, Copy>();
  readonly #sources: CustodySources;
  readonly #transfers: Transfers;
  readonly #duplicates: Duplicates;
  readonly #handover: Handover;
  /** The shards that the running round is trying to take. */
  readonly #surveyed = new Set<number>();
  /** The shards whose states are on their way here. */
  readonly #incoming = new Set<number>();
  /** Counts the calls of {@link discardAll}. A claim from before one of them is void. */
  #resets = 0;
  /** Counts the calls of {@link outdateSurveys}. A survey from before one of them is outdated. */
  #freezes = 0;

  constructor(sources: CustodySources) {
    this.#sources = sources;
    this.#transfers = new Transfers(sources.runtime, sources.contacts);
    this.#duplicates = new Duplicates(sources, this.copies);
    this.#handover = new Handover(sources, this.copies, this.#duplicates.disputed);
  }

  /** Whether this host is trying to take any shard. */
  get hasClaims(): boolean {
    return this.#surveyed.size + this.#incoming.size > 0;
  }

  isClaimed(shard: number): boolean {
    return this.#surveyed.has(shard) || this.#incoming.has(shard);
  }

  /** @returns the shards that had a copy */
  discardAll(reason: string): number[] {
    this.#resets++;
    const live = [...this.copies].filter(([, copy]) => !copy.isDiscarded);
    for (const [, copy] of live) copy.discard(reason);
    return live.map(([shard]) => shard);
  }

  /** The process has been frozen, and has started no call since the given time. */
  markIdle(since: number): void {
    for (const copy of this.copies.values()) copy.idleSince ??= Math.max(since, copy.takenAt);
  }

  /** The other hosts may have declared this one dead since they last answered. */
  outdateSurveys(): void {
    this.#freezes++;
  }

  /** Answers another host. */
  answer(control: Control, from: PeerState): Uint8Array {
    switch (control.type) {
      case "survey":
        return json(this.#holdings());
      case "fetch":
        return this.#handover.fetch(processOf(from), control.shard, control.version, control.start, control.end);
      case "release":
        return json(this.#handover.release(control.shard, control.version));
      case "keep":
        if (this.#canKeep()) void this.#keep(from, control.parked);
        return new Uint8Array(0);
      case "compare":
        return json(this.#duplicates.compare(control.copies));
      default:
        throw new Error(refusals.unknownRequest);
    }
  }

  /** Claims shards, surveys the other hosts, resolves duplicates, and begins to take the shards that are free. */
  async round(shards: readonly number[]): Promise<Round> {
    const { contacts, audits, count, atLeast, phase, catchUp } = this.#sources;
    const [resets, freezes] = [this.#resets, this.#freezes];
    // `catchUp` comes first, because it may change the counts.
    const isCurrent = (): boolean => catchUp() === "held" && resets === this.#resets && freezes === this.#freezes;
    const before = new Map(this.copies);
    for (const shard of shards) this.#surveyed.add(shard);
    try {
      this.#handover.beginSurvey();
      const { reports, missing, isDisowned } = await contacts.survey(this.#surveyTimeoutMs());
      // A host that still lists this one as dead has probably taken its shards.
      if (isDisowned) audits.noteDisowned();
      if (!isCurrent()) return { isAudited: false, blocker: missing ?? `${atLeast} hosts` };
      const alike = reports.filter((report) => report.count === count);
      const areSettled = await Promise.all(alike.map((report) => this.#duplicates.resolve(report, before)));
      if (phase() === "leaving" && isCurrent()) this.#handover.offer({ reports: alike, missing });
      const stranger = reports.find(
        (report) => report.count !== count && copiesOf(report).length + report.claimed.length > 0,
      );
      const blocker = missing ?? (stranger ?? alike[areSettled.indexOf(false)])?.peer.address;
      if (blocker !== undefined) return { isAudited: false, blocker };
      if (!isCurrent() || alike.length < atLeast - 1) return { isAudited: false, blocker: `${atLeast} hosts` };
      const isAudited = !alike.some((report) => this.#mayHideDuplicate(report));
      const hasWitness = alike.some(({ canKeep }) => canKeep);
      return { isAudited, hasWitness, blocker: await this.#takeFree(shards, alike, isCurrent) };
    } finally {
      this.#surveyed.clear();
    }
  }

  #surveyTimeoutMs(): number {
    const { runtime, phase } = this.#sources;
    if (phase() !== "leaving") return surveyTimeoutMs;
    const shareMs = Math.ceil((runtime.drainDeadline - runtime.peer.now()) / 4);
    return Math.max(leavingSurveyMinMs, Math.min(leavingSurveyMaxMs, shareMs));
  }

  /** A copy that is being taken, or was closed without state, is reported as a claim. It may be newer than an idle one. */
  #mayHideDuplicate({ claimed }: Report): boolean {
    return claimed.some((shard) => {
      const copy = this.copies.get(shard);
      return copy?.isRunning && copy.isUsed && copy.idleSince !== undefined && this.#sources.isWanted(shard);
    });
  }

  /** Takes the shards that a complete survey has shown to be free. @returns the address of a host that has another one */
  async #takeFree(
    shards: readonly number[],
    reports: readonly Report[],
    isCurrent: () => boolean,
  ): Promise<string | undefined> {
    const { runtime, contacts, atLeast, isWanted } = this.#sources;
    const busy = new Map<number, PeerState>();
    const parked = new Map<number, { readonly peer: PeerState; readonly copy: Parked }>();
    for (const { peer, ...holdings } of reports) {
      for (const shard of [...holdings.claimed, ...holdings.running]) busy.set(shard, peer);
      for (const copy of holdings.parked) {
        if (parked.has(copy[0]) || this.copies.has(copy[0])) busy.set(copy[0], peer);
        parked.set(copy[0], { peer, copy });
      }
    }
    const mayRunElsewhere = mayHideLease([contacts.memory, ...reports], atLeast);
    for (const [index, shard] of shards.entries()) {
      if (index % takesPerTurn === takesPerTurn - 1) await runtime.sleep(1);
      if (busy.has(shard) || this.#incoming.has(shard) || !isCurrent() || !isWanted(shard)) continue;
      const source = parked.get(shard);
      // A parked copy is the only one, so only a shard without any copy can be at a host that is cut off.
      if (mayRunElsewhere && source === undefined && !this.copies.has(shard)) continue;
      if (source === undefined) this.#open(shard);
      else if (!this.copies.has(shard)) void this.#take(source.peer, source.copy, "surveyed");
    }
    return busy.get(shards.find((shard) => busy.has(shard)) ?? -1)?.address;
  }

  #canKeep(): boolean {
    return this.#sources.phase() === "hosting" && this.#sources.catchUp() === "held";
  }

  /** Accepts the offers of a leaving host. */
  async #keep(from: PeerState, offers: readonly Parked[]): Promise<void> {
    for (const [index, parked] of offers.entries()) {
      if (index % takesPerTurn === takesPerTurn - 1) await this.#sources.runtime.sleep(1);
      const [shard] = parked;
      if (this.#canKeep() && !this.copies.has(shard) && !this.#incoming.has(shard))
        void this.#take(from, parked, "offered");
    }
  }

  async #take(from: PeerState, parked: Parked, how: "surveyed" | "offered"): Promise<void> {
    const { runtime, isWanted, catchUp, changed } = this.#sources;
    const [shard] = parked;
    const [resets, freezes, takenAt] = [this.#resets, this.#freezes, runtime.peer.now()];
    this.#incoming.add(shard);
    const state = await this.#transfers.take(from, parked);
    if (runtime.isEnded) return;
    // This comes first, because it may find a freeze, or that the lease has ended.
    const mayOpen = catchUp() === "held" && isWanted(shard);
    if (state !== undefined && resets === this.#resets) {
      const copy = new Copy(shard, state, takenAt, this.#sources);
      // In both cases, a host that this one has not heard from may have opened the shard since.
      if (how === "offered" || freezes !== this.#freezes) copy.idleSince = takenAt;
      this.copies.set(shard, copy);
      if (mayOpen) copy.open();
    }
    this.#incoming.delete(shard);
    changed();
  }

  #open(shard: number): void {
    const copy = this.copies.get(shard) ?? new Copy(shard, undefined, this.#sources.runtime.peer.now(), this.#sources);
    this.copies.set(shard, copy);
    if (copy.phase === "parked") copy.open();
  }

  #holdings(): Holdings {
    const handover = this.#handover;
    const claimed = new Set([...this.#surveyed, ...this.#incoming, ...this.#duplicates.disputed, ...handover.passedOn]);
    const running: number[] = [];
    const parked: Parked[] = [];
    for (const [shard, copy] of this.copies) {
      const { phase, state, version } = copy;
      if (phase === "parked" && state !== undefined && !handover.isOffered(copy))
        parked.push([shard, version, state.length]);
      else if (phase === "parked" || copy.isDiscarded) claimed.add(shard);
      else running.push(shard);
    }
    const { count, contacts } = this.#sources;
    const canKeep = this.#canKeep();
    const copies = { claimed: [...claimed], running, parked, idle: this.#duplicates.idle };
    return { count, contacts: contacts.required, ...contacts.memory, canKeep, ...copies };
  }
}
