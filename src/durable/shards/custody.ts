/**
 * Keeps each shard to one copy: this host's claims and copies, its surveys, and its replies to other hosts.
 *
 * Specification, with the safety argument: docs/internals/protocol/shards.md.
 */
import { json } from "../../peer/api/messages/payload.ts";
import type { PeerState } from "../../protocol/core/model/record.ts";
import type { Contacts, Report } from "./contacts.ts";
import { Copy, type CopySources } from "./copy.ts";
import { type HostPermit, type LeaseState, mayHideLease } from "./permit.ts";
import { readPlacement } from "./placement.ts";
import { type Control, type Holdings, refusals } from "./protocol.ts";

/** Beginning to take a thousand shards at once would block the event loop. */
const takesPerTurn = 100;
/** A survey that a contact has not answered by then is repeated. */
const surveyTimeoutMs = 5_000;
/** Stored shards wait only this long for a silent host, unless it lists them as its own. */
const storedSurveyTimeoutMs = 1_000;
/** The pause before a new contact is told again which shards run here, if it does not know this host yet. */
const noticePauseMs = 100;

/** What the custody needs from its host. */
export interface CustodySources extends CopySources {
  readonly contacts: Contacts;
  readonly permit: HostPermit;
  readonly count: number;
  readonly atLeast: number;
  /** Whether this host should run the shard now. */
  isWanted(shard: number): boolean;
  /** Says whether this host may still run shards, and aborts them if not. After a freeze, the timer for that is late. */
  catchUp(): LeaseState;
}

/** The claims and copies of one host. */
export class Custody {
  readonly copies = new Map<number, Copy>();
  readonly #sources: CustodySources;
  /** The shards that the running round is trying to take. */
  #claimed: readonly number[] = [];
  /** The contacts at the last call of {@link greet}, by process. */
  #known: ReadonlyMap<string, PeerState> = new Map();
  /** Counts the calls of {@link abortAll}. A claim from before one of them is void. */
  #resets = 0;

  constructor(sources: CustodySources) {
    this.#sources = sources;
  }

  /** The shards that are opening, open or closing. */
  get #held(): number[] {
    return [...this.copies].flatMap(([shard, { phase }]) => (phase === "closed" ? [] : shard));
  }

  /** Whether there was another host at the last call of {@link greet}. */
  get hasContacts(): boolean {
    return this.#known.size > 0;
  }

  knows(process: string): boolean {
    return this.#known.has(process);
  }

  /** Stops all shards without waiting for their calls. @returns those that were running */
  abortAll(reason: string): number[] {
    this.#resets++;
    const running = [...this.copies].flatMap(([shard, { isRunning }]) => (isRunning ? shard : []));
    for (const copy of this.copies.values()) copy.abort(reason);
    return running;
  }

  /**
   * A new contact may have been frozen or cut off, and run the same shards from an outdated memory. So it is told which
   * shards run here. That must happen before this host closes the shards that the contact owns.
   *
   * @returns whether there is a new contact
   */
  greet(): boolean {
    const { all } = this.#sources.contacts;
    const newcomers = [...all].flatMap(([process, peer]) => (this.knows(process) ? [] : peer));
    this.#known = all;
    const shards = newcomers.length > 0 ? this.#held : [];
    if (shards.length > 0) for (const peer of newcomers) void this.#notify(peer, shards);
    return newcomers.length > 0;
  }

  /** Answers another host. */
  answer(control: Control): Uint8Array {
    if (control.type === "survey") return json(this.#holdings());
    if (control.type !== "discard") throw new Error(refusals.unknownRequest);
    this.#closeDuplicates(control.shards);
    // A host of release 2.0 reads this reply as a list of shards to close.
    return json([]);
  }

  /**
   * Claims shards, surveys the other hosts, and opens the shards that are free.
   *
   * @returns what has kept the round from opening all of them, if anything has
   */
  async round(shards: readonly number[]): Promise<string | undefined> {
    const { runtime, contacts, permit, count, atLeast, isStored, catchUp } = this.#sources;
    const resets = this.#resets;
    // `catchUp` comes first, because it may change the count.
    const isCurrent = (): boolean => catchUp() === "held" && resets === this.#resets;
    this.#claimed = shards;
    try {
      const registered = await permit.registered();
      if (registered === undefined) return "the store of their locks";
      const timeoutMs = isStored ? storedSurveyTimeoutMs : surveyTimeoutMs;
      const deadline = runtime.peer.now() + timeoutMs;
      const { reports, missing } = await contacts.survey(timeoutMs, registered);
      if (missing !== undefined && !(isStored && runtime.peer.now() >= deadline)) return missing;
      const stranger = reports.find((one) => one.count !== count && one.claimed.length + one.running.length > 0);
      if (stranger !== undefined) return stranger.peer.address;
      const alike = reports.filter((report) => report.count === count);
      if (!isCurrent() || alike.length < atLeast - 1) return atLeast > 1 ? `${atLeast} hosts` : "this host's lock";
      if (mayHideLease([contacts.memory, ...alike], atLeast)) return "the lease of a dead host to end";
      return await this.#openFree(shards, alike, missing !== undefined, isCurrent);
    } finally {
      this.#claimed = [];
    }
  }

  /** Opens the shards that a survey has shown to be free. @returns the address of a host that has another one */
  async #openFree(
    shards: readonly number[],
    reports: readonly Report[],
    isIncomplete: boolean,
    isCurrent: () => boolean,
  ): Promise<string | undefined> {
    const { runtime, contacts, name, isWanted } = this.#sources;
    const busy = new Map<number, PeerState>();
    for (const { peer, shards } of isIncomplete ? readPlacement(runtime.peer, name) : []) {
      const isSilent = !peer.isSelf && !reports.some((report) => report.peer.id === peer.id);
      if (isSilent && !contacts.isStalled(peer)) for (const shard of shards) busy.set(shard, peer);
    }
    for (const { peer, claimed, running } of reports)
      for (const shard of [...claimed, ...running]) busy.set(shard, peer);
    for (const [index, shard] of shards.entries()) {
      if (index % takesPerTurn === takesPerTurn - 1) await runtime.sleep(1);
      if (busy.has(shard) || !isCurrent() || !isWanted(shard)) continue;
      const copy = this.copies.get(shard) ?? new Copy(shard, this.#sources);
      this.copies.set(shard, copy);
      copy.open();
    }
    return busy.get(shards.find((shard) => busy.has(shard)) ?? -1)?.address;
  }

  async #notify(peer: PeerState, shards: readonly number[]): Promise<void> {
    const { runtime, contacts } = this.#sources;
    while ((await contacts.ask(peer, { type: "discard", shards }, Infinity)) === "refused")
      await runtime.sleep(noticePauseMs);
  }

  /** The next round opens those again that this host owns. */
  #closeDuplicates(shards: readonly number[]): void {
    const duplicates = shards.filter((shard) => this.copies.get(shard)?.isRunning);
    for (const shard of duplicates) void this.copies.get(shard)!.close();
    this.#sources.reporter.reportClosed("aborted", duplicates, "they have also run in another process");
  }

  #holdings(): Holdings {
    const { count, contacts } = this.#sources;
    const copies = { claimed: this.#claimed, running: this.#held, parked: [] as const };
    return { count, contacts: contacts.required, ...contacts.memory, ...copies };
  }
}
