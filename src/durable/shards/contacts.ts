/** The processes that a host must ask before it takes a shard, and the requests to them. */

import type { Question } from "../../peer/api/calls/inbound-call.ts";
import { json } from "../../peer/api/messages/payload.ts";
import type { Answer } from "../../peer/api/outbound/unicast.ts";
import type { PeerState } from "../../protocol/core/model/record.ts";
import { type Control, type Holdings, internalName, type Memory, processOf, refusals } from "./protocol.ts";
import { isLive, type Roster } from "./roster.ts";
import type { Runtime } from "./runtime.ts";

/** The pause before another try, while the peer is joining. */
const joinPauseMs = 100;

/** One host's reply to a survey. */
export interface Report extends Holdings {
  readonly peer: PeerState;
}

/** The replies to a survey. */
export interface Survey {
  readonly reports: readonly Report[];
  /** The address or name of a process that may have a copy, and has not answered. */
  readonly missing: string | undefined;
}

/** Specification: docs/internals/protocol/shards.md, "Moves". */
export class Contacts {
  readonly #runtime: Runtime;
  readonly #roster: Roster;
  readonly #topic: string;
  /** Ids of processes that may be hosts although their entries have not arrived, by process. */
  readonly #introduced = new Map<string, string>();
  /** Until when each process may rely on this host's answer to its ping. */
  readonly #leases = new Map<string, number>();
  /** Ids of the present and former contacts, by process, until they leave or the member list forgets them. */
  readonly #met = new Map<string, string>();
  /** The token of each process that has pinged, for as long as it has been a contact without interruption. */
  readonly #tokens = new Map<string, number>();
  #lastToken = 0;
  readonly #startedAt: number;
  readonly #grantMs: number;

  /** @param grantMs - how long the sender of a ping may rely on its answer */
  constructor(runtime: Runtime, roster: Roster, name: string, grantMs: number) {
    this.#runtime = runtime;
    this.#roster = roster;
    this.#topic = internalName(name);
    this.#startedAt = runtime.peer.now();
    this.#grantMs = grantMs;
  }

  /** The live contacts, by process. */
  get all(): Map<string, PeerState> {
    const { hosts, peers } = this.#roster.view;
    const all = new Map(hosts.flatMap(({ peer }) => (peer.isSelf ? [] : [[processOf(peer), peer] as const])));
    for (const [process, id] of this.#introduced) {
      const peer = peers.get(id);
      if (isLive(peer) && processOf(peer) === process) all.set(process, peer);
      else this.#introduced.delete(process);
    }
    for (const [process, id] of this.#met) {
      const peer = peers.get(id);
      if (peer === undefined || peer.status === "left" || processOf(peer) !== process) this.#met.delete(process);
    }
    for (const [process, { id }] of all) this.#met.set(process, id!);
    for (const process of this.#tokens.keys()) if (!all.has(process)) this.#tokens.delete(process);
    return all;
  }

  get memory(): Memory {
    const { peers } = this.#roster.view;
    return {
      isNew: this.#runtime.peer.now() < this.#startedAt + this.#grantMs,
      hasDeadContact: [...this.#met.values()].some((id) => peers.get(id)?.status === "dead"),
    };
  }

  /** The processes without whose answer no shard may be taken: the contacts, and those that may still have a lease. */
  get required(): string[] {
    const now = this.#runtime.peer.now();
    for (const [process, until] of this.#leases) if (until <= now) this.#leases.delete(process);
    return [...new Set([...this.all.keys(), ...this.#leases.keys()])];
  }

  /** Finds the hosts that have started before this one. This peer's responder must be registered by now. */
  async discover(): Promise<void> {
    const { peer } = this.#runtime;
    for (;;) {
      try {
        const found = await peer.findPeers({ answers: this.#topic });
        await this.#roster.ready();
        this.#roster.invalidate();
        // A peer that drains advertises no responders, but may still have copies.
        for (const one of [...found, ...peer.peers({ where: { isDraining: true } })]) this.#introduce(one);
        return;
      } catch (error) {
        if ((error as { code?: string }).code !== "timeout") throw error;
        await this.#runtime.sleep(joinPauseMs);
      }
    }
  }

  /**
   * Makes the sender of a request a contact.
   *
   * @returns the sender. Undefined if this host's own surveys would not reach the sender, so that it must get no answer
   */
  admit({ origin, epoch }: Question): PeerState | undefined {
    const peer = this.#roster.view.peers.get(origin);
    if (!isLive(peer) || peer.epoch !== epoch) return undefined;
    this.#introduce(peer);
    return peer;
  }

  /** Answers a ping. @returns a token that changes whenever this host has stopped counting the sender as a contact */
  grantLease(to: PeerState): string {
    const process = processOf(to);
    this.#leases.set(process, this.#runtime.peer.now() + this.#grantMs);
    return String(this.#tokens.getOrInsertComputed(process, () => ++this.#lastToken));
  }

  /** Asks for a lease. @returns the contact's token, or undefined without an answer */
  async ping(process: string, timeoutMs: number): Promise<string | undefined> {
    const peer = this.#peerOf(process);
    const answer = peer && (await this.ask(peer, { type: "ping" }, timeoutMs));
    return typeof answer === "object" ? answer.text() : undefined;
  }

  /** See `View.stalled`. */
  isStalled(peer: PeerState): boolean {
    return this.#roster.view.stalled.has(processOf(peer));
  }

  isLive(process: string): boolean {
    return isLive(this.#peerOf(process));
  }

  /**
   * Asks all contacts what they hold, apart from those that have lost their shards in a stall.
   *
   * @param registered - further processes without whose answer the survey is incomplete
   */
  async survey(timeoutMs: number, registered: readonly string[]): Promise<Survey> {
    const { peer } = this.#runtime;
    // After a long absence, the member list is incomplete until the peer has joined again. No key has an owner then.
    if (peer.owner(this.#topic) === undefined) return { reports: [], missing: "the member list" };
    const { stalled } = this.#roster.view;
    const to = [...this.all].flatMap(([process, { id }]) => (stalled.has(process) ? [] : id!));
    const { answers, missing } = await peer.ask(this.#topic, json({ type: "survey" }), { to, timeoutMs });
    const reports = answers.map((answer) => ({ ...answer.json<Holdings>(), peer: answer.peer }));
    const empty = missing.filter(({ reason }) => reason === "no-handler" || reason === "left");
    const heard = new Set([...answers, ...empty].map((one) => processOf(one.peer)));
    const { peers } = this.#roster.view;
    let unheard = missing.find((one) => !empty.includes(one))?.peer.address as string | undefined;
    for (const process of new Set([...this.required, ...registered, ...reports.flatMap(({ contacts }) => contacts)])) {
      const [id, epoch] = process.split("/");
      const known = peers.get(id!);
      const isSame = known?.epoch === Number(epoch);
      const hasEnded = known !== undefined && (known.epoch > Number(epoch) || (isSame && known.status === "left"));
      if (heard.has(process) || stalled.has(process) || hasEnded || id === peer.id) continue;
      if (isSame) this.#introduce(known);
      unheard ??= known?.address ?? id;
    }
    return { reports, missing: unheard };
  }

  /**
   * Asks one process.
   *
   * @returns `ended` if it has died, left or stopped hosting, `refused` after one of the {@link refusals}, and undefined
   *   after any other failure
   */
  async ask(to: PeerState, control: Control, timeoutMs?: number): Promise<Answer | "ended" | "refused" | undefined> {
    const known = this.#roster.view.peers.get(to.id!);
    if (!isLive(known) || known.epoch !== to.epoch) return "ended";
    // A failure here means that this peer has closed, or has just forgotten the other one.
    const result = await this.#runtime.peer.ask(this.#topic, json(control), { to: to.id!, timeoutMs }).catch(() => {});
    const { reason, message } = result?.missing[0] ?? {};
    if (Object.values<string | undefined>(refusals).includes(message)) return "refused";
    return reason === "dead" || reason === "left" || reason === "no-handler" ? "ended" : result?.answers[0];
  }

  #peerOf(process: string): PeerState | undefined {
    const peer = this.#roster.view.peers.get(process.split("/")[0]!);
    return peer && processOf(peer) === process ? peer : undefined;
  }

  #introduce(peer: PeerState): void {
    if (!peer.isSelf && !peer.isObserver) this.#introduced.set(processOf(peer), peer.id!);
  }
}
