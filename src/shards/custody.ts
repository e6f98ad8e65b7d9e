/**
 * Keeps each shard to one copy: this host's claims and copies, its surveys, and its replies to other hosts.
 *
 * Specification, with the safety argument: docs/internals/protocol/shards.md.
 */
import { json, type PeerState } from "../index.js";
import type { Contacts, Report } from "./contacts.js";
import { Copy, type CopySources } from "./copy.js";
import { mayHideLease } from "./lease.js";
import type { Control, Holdings, Parked } from "./protocol.js";
import { Transfers } from "./transfer.js";

/** Beginning to take a thousand shards at once would block the event loop. */
const takesPerTurn = 100;

/** What the custody needs from its host. */
export interface CustodySources extends CopySources {
  readonly count: number;
  readonly atLeast: number;
  readonly contacts: Contacts;
  /** Whether this host should run the shard now. */
  isWanted(shard: number): boolean;
}

/** The outcome of {@link Custody.round}. */
export interface Round {
  /** Whether all contacts have answered, and all duplicates are resolved. */
  readonly isAudited: boolean;
  /** What has kept the round from finishing, if anything has. */
  readonly blocker: string | undefined;
}

/** The claims and copies of one host. */
export class Custody {
  readonly copies = new Map<number, Copy>();
  /** The shards that this host is trying to take. */
  readonly claims = new Set<number>();
  readonly #sources: CustodySources;
  readonly #transfers: Transfers;
  /** Shards with a second copy, which must not move until it is known whether that one was used. */
  readonly #disputed = new Set<number>();
  /** The last released version of each shard, for a release that is repeated. */
  readonly #released = new Map<number, number>();
  /** Counts the calls of {@link discardAll}. A claim from before one of them is void. */
  #resets = 0;

  constructor(sources: CustodySources) {
    this.#sources = sources;
    this.#transfers = new Transfers(sources.runtime, sources.contacts);
  }

  /** @returns the shards that had a copy */
  discardAll(reason: string): number[] {
    this.#resets++;
    const live = [...this.copies].filter(([, copy]) => !copy.isDiscarded);
    for (const [, copy] of live) copy.discard(reason);
    return live.map(([shard]) => shard);
  }

  /** Answers another host. */
  answer(control: Control): Uint8Array {
    switch (control.type) {
      case "survey":
        return json(this.#holdings());
      case "fetch": {
        const state = this.#parked(control.shard, control.version)?.state;
        if (state === undefined) throw new Error(`shard ${control.shard} is not parked here`);
        return state.subarray(control.start, control.end);
      }
      case "release": {
        const { shard, version } = control;
        if (this.#parked(shard, version) !== undefined) {
          this.copies.delete(shard);
          this.#released.set(shard, version);
          this.#sources.changed();
        }
        return json(this.#released.get(shard) === version);
      }
      case "discard":
        return json(this.#discard(control.shards));
      default:
        throw new Error("this request is not known");
    }
  }

  /** Claims shards, surveys the other hosts, resolves duplicates, and begins to take the shards that are free. */
  async round(shards: readonly number[]): Promise<Round> {
    const { runtime, contacts, count, atLeast, isWanted } = this.#sources;
    const resets = this.#resets;
    const before = new Map(this.copies);
    const unsettled = new Set(shards);
    for (const shard of shards) this.claims.add(shard);
    try {
      const { reports, missing } = await contacts.survey();
      const alike = reports.filter((report) => report.count === count);
      const undecided = await Promise.all(alike.map((report) => this.#resolveDuplicates(report, before)));
      const stranger = reports.find(
        (report) => report.count !== count && copiesOf(report).length + report.claimed.length > 0,
      );
      const blocker = missing ?? stranger?.peer.address ?? undecided.find((address) => address !== undefined);
      if (blocker !== undefined) return { isAudited: false, blocker };
      if (resets !== this.#resets || alike.length < atLeast - 1)
        return { isAudited: false, blocker: `${atLeast} hosts` };
      const busy = new Map<number, PeerState>();
      const parked = new Map<number, { readonly peer: PeerState; readonly copy: Parked }>();
      for (const { peer, ...holdings } of alike) {
        for (const shard of [...holdings.claimed, ...holdings.running]) busy.set(shard, peer);
        for (const copy of holdings.parked) {
          if (parked.has(copy[0]) || this.copies.has(copy[0])) busy.set(copy[0], peer);
          parked.set(copy[0], { peer, copy });
        }
      }
      const mayRunElsewhere = mayHideLease([contacts.memory, ...alike], atLeast);
      for (const [index, shard] of shards.entries()) {
        if (index % takesPerTurn === takesPerTurn - 1) await runtime.sleep(1);
        if (busy.has(shard) || !isWanted(shard) || resets !== this.#resets) continue;
        const source = parked.get(shard);
        // A parked copy is the only one, so only a shard without any copy can be at a host that is cut off.
        if (mayRunElsewhere && source === undefined && !this.copies.has(shard)) continue;
        if (source === undefined) this.#open(shard, undefined);
        else if (unsettled.delete(shard)) void this.#take(source.peer, source.copy);
      }
      return { isAudited: true, blocker: busy.get(shards.find((shard) => busy.has(shard)) ?? -1)?.address };
    } finally {
      for (const shard of unsettled) this.claims.delete(shard);
    }
  }

  async #take(from: PeerState, parked: Parked): Promise<void> {
    const { runtime, isWanted, changed } = this.#sources;
    const [shard] = parked;
    const resets = this.#resets;
    const state = await this.#transfers.take(from, parked);
    if (runtime.isEnded) return;
    // This comes first, because it may find that the lease has ended.
    const mayOpen = isWanted(shard);
    if (state !== undefined && resets === this.#resets) {
      if (mayOpen) this.#open(shard, state);
      else this.copies.set(shard, new Copy(shard, state, this.#sources));
    }
    this.claims.delete(shard);
    changed();
  }

  #open(shard: number, state: Uint8Array | undefined): void {
    const copy = this.copies.get(shard) ?? new Copy(shard, state, this.#sources);
    this.copies.set(shard, copy);
    if (copy.phase === "parked") copy.open();
  }

  #parked(shard: number, version: number): Copy | undefined {
    const copy = this.copies.get(shard);
    return copy?.phase === "parked" && copy.version === version && !this.#disputed.has(shard) ? copy : undefined;
  }

  #holdings(): Holdings {
    const claimed = new Set([...this.claims, ...this.#disputed]);
    const running: number[] = [];
    const parked: Parked[] = [];
    for (const [shard, { phase, state, version, isDiscarded }] of this.copies) {
      if (phase === "parked" && state !== undefined) parked.push([shard, version, state.length]);
      else if (phase === "parked" || isDiscarded) claimed.add(shard);
      else running.push(shard);
    }
    const { count, contacts } = this.#sources;
    return { count, contacts: contacts.required, ...contacts.memory, claimed: [...claimed], running, parked };
  }

  /**
   * A copy that was here before the survey, and still is, can't be the one that the other host has reported.
   *
   * @returns the address of the other host, if it may still have its copies
   */
  async #resolveDuplicates(report: Report, before: ReadonlyMap<number, Copy>): Promise<string | undefined> {
    const isHeld = (shard: number): boolean => {
      const copy = this.copies.get(shard);
      return copy !== undefined && copy === before.get(shard) && !copy.isDiscarded;
    };
    const duplicates = copiesOf(report).filter(isHeld);
    const shards = duplicates.filter((shard) => this.copies.get(shard)!.isUsed);
    this.#discard(duplicates.filter((shard) => !this.copies.get(shard)!.isUsed));
    if (shards.length === 0) return undefined;
    for (const shard of shards) this.#disputed.add(shard);
    const answer = await this.#sources.contacts.ask(report.peer, { type: "discard", shards });
    for (const shard of shards) this.#disputed.delete(shard);
    // Without an answer, the other copy may have had later updates, and may be gone by the next survey.
    this.#discard((typeof answer === "object" ? answer.json<number[]>() : shards).filter(isHeld));
    return answer === undefined ? report.peer.address : undefined;
  }

  /** @returns the shards whose copies had been used */
  #discard(shards: readonly number[]): number[] {
    const used = shards.filter((shard) => this.copies.get(shard)?.isUsed && !this.copies.get(shard)!.isDiscarded);
    for (const shard of shards) this.copies.get(shard)?.discard("the shard has also run elsewhere");
    this.#sources.reporter.reportLoss("aborted", used, "they have also run in another process");
    return used;
  }
}

function copiesOf({ running, parked }: Holdings): number[] {
  return [...running, ...parked.map(([shard]) => shard)];
}
