/**
 * Gives the parked copies of one host to their takers.
 *
 * Specification: docs/internals/protocol/shards.md, "Moves" and "Offers".
 */
import type { Contacts, Report, Survey } from "./contacts.js";
import type { Copy } from "./copy.js";
import { type Parked, processOf } from "./protocol.js";
import type { Roster } from "./roster.js";

/** What a {@link Handover} needs from its host. */
export interface HandoverSources {
  readonly contacts: Contacts;
  readonly roster: Roster;
  /** A copy has been released. */
  changed(): void;
  /** A number that this host has not used before. */
  nextVersion(): number;
}

/** The process that has last fetched one version of a copy, or to which that version was offered. */
interface Taker {
  readonly process: string;
  readonly version: number;
  readonly isOffer: boolean;
  /** How much it has fetched. Undefined before its first request. */
  bytes: number | undefined;
}

/** The giving side of moves. */
export class Handover {
  readonly #sources: HandoverSources;
  readonly #copies: Map<number, Copy>;
  readonly #disputed: ReadonlySet<number>;
  readonly #takers = new WeakMap<Copy, Taker>();
  /** The processes that have fetched anything since the last survey began. */
  readonly #active = new Set<string>();
  /** The last released version of each shard, for a release that is repeated. */
  readonly #released = new Map<number, number>();
  /**
   * The shards whose copies have moved by an offer. A survey may have reached their keepers before that, and this host
   * afterwards, and must not conclude that they have no copy.
   */
  readonly passedOn = new Set<number>();

  constructor(sources: HandoverSources, copies: Map<number, Copy>, disputed: ReadonlySet<number>) {
    this.#sources = sources;
    this.#copies = copies;
    this.#disputed = disputed;
  }

  /** Whether a parked copy is on offer. No survey may show its version then, so that only one process can fetch it. */
  isOffered(copy: Copy): boolean {
    return this.#takerOf(copy)?.isOffer === true;
  }

  /** Answers `fetch`. */
  fetch(process: string, shard: number, version: number, start: number, end: number): Uint8Array {
    const copy = this.#parked(shard, version);
    if (copy?.state === undefined) throw new Error(`shard ${shard} is not parked here`);
    if (this.#takerOf(copy)?.process !== process)
      this.#takers.set(copy, { process, version, isOffer: false, bytes: 0 });
    const taker = this.#takers.get(copy)!;
    taker.bytes = (taker.bytes ?? 0) + end - start;
    this.#active.add(process);
    return copy.state.subarray(start, end);
  }

  /** Answers `release`. */
  release(shard: number, version: number): boolean {
    const copy = this.#parked(shard, version);
    if (copy !== undefined) {
      if (this.isOffered(copy)) this.passedOn.add(shard);
      this.#copies.delete(shard);
      this.#released.set(shard, version);
      this.#sources.changed();
    }
    return this.#released.get(shard) === version;
  }

  beginSurvey(): void {
    this.#active.clear();
  }

  /**
   * No owner can take a shard while any host is silent, and a leaving host can't wait for that to end. So after an
   * incomplete survey, it offers each state to one host that has answered: the owner, or else any other.
   */
  offer({ reports, missing }: Survey): void {
    const { contacts, roster, nextVersion } = this.#sources;
    const { owners } = roster.view;
    const live = contacts.all;
    const keepers = missing === undefined ? [] : reports.filter(({ canKeep }) => canKeep);
    const claims = new Map(reports.map(({ peer, claimed }) => [processOf(peer), new Set(claimed)]));
    const offers = new Map<Report, Parked[]>(keepers.map((keeper) => [keeper, []]));
    for (const [shard, copy] of this.#copies) {
      if (this.#parked(shard, copy.version)?.state === undefined) continue;
      const taker = this.#takerOf(copy);
      const isLive = taker !== undefined && live.has(taker.process);
      if (isLive && this.#active.has(taker.process)) continue;
      // A taker that has the whole state opens it even if this host ends before the release, so it must stay the only one.
      const hasAll = isLive && (taker.bytes ?? -1) >= copy.state!.length;
      if (hasAll && claims.get(taker.process)?.has(shard) !== false) continue;
      const keeper = keepers.find(({ peer }) => owners[shard]?.where(peer)) ?? keepers[shard % keepers.length];
      if (keeper !== undefined) {
        const version = nextVersion();
        copy.version = version;
        this.#takers.set(copy, { process: processOf(keeper.peer), version, isOffer: true, bytes: undefined });
        offers.get(keeper)!.push([shard, version, copy.state!.length]);
      } else if (taker?.isOffer && (!isLive || missing === undefined)) copy.version = nextVersion();
    }
    for (const [{ peer }, parked] of offers) if (parked.length > 0) void contacts.ask(peer, { type: "keep", parked });
  }

  #takerOf(copy: Copy): Taker | undefined {
    const taker = this.#takers.get(copy);
    return taker?.version === copy.version ? taker : undefined;
  }

  #parked(shard: number, version: number): Copy | undefined {
    const copy = this.#copies.get(shard);
    return copy?.phase === "parked" && copy.version === version && !this.#disputed.has(shard) ? copy : undefined;
  }
}
