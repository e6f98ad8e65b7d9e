/** One process's view of a queue's members, and its calls to them. */

import { unconfiguredText } from "../../../peer/api/errors.ts";
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { Presence } from "../../../peer/api/maps/shared-maps.ts";
import { type Bytes, json } from "../../../peer/api/messages/payload.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import type { Schedule } from "../../../peer/api/scheduling/schedule.ts";
import { BusySet } from "../../../protocol/core/collections/busy-map.ts";
import type { Writable } from "../../../protocol/core/writable.ts";
import { OlderProcesses } from "../../engine/older-processes.ts";
import { pageMaxBytes } from "../model/pages.ts";
import { processOf } from "../model/records.ts";
import { commandFor, contentOf, isStore, titleOf } from "../model/store-name.ts";
import { decodeMessage, encodeMessage, type Op, type Reply, type Request, refusal } from "../protocol/messages.ts";
import { Condition, repeatDelayMs } from "./condition.ts";
import { describeFirstStartWait } from "./first-start-wait.ts";
import {
  type Announcement,
  entryValueOf,
  leadOf,
  type Member,
  memberOf,
  queuePrefix,
  type ReplicaMember,
  replicasOf,
  reservedBytes,
} from "./members.ts";
import { describeShortage, ownServicesOf, runningReplicasOf } from "./voter-shortage.ts";

/** The timeout of a call. A call ends earlier if its receiver dies, or is a leader that is replaced. */
const callTimeoutMs = 30_000;
/** A call that has waited for half of this time, or at most all of it, casts doubt on the leader. */
const doubtMs = 1_000;
const presenceKey = "member";
/** Followed by a queue's name, it is the topic of its calls. Release 2.0 has the name of the presence list for that. */
const callPrefix = "\u0001hearsay/calls/";
const olderCallRefusal = { ok: false, reason: "a later release of Hearsay stores it: upgrade this process" } as const;

const encodeReply = (reply: Reply): Uint8Array => encodeMessage(reply);
const decodeAnswer = <Message extends object>(answer: Bytes | undefined): Message | undefined =>
  answer && decodeMessage<Message>(answer);

/** How a batch of commands begins. A replica's thread decodes it, so its process needs only to recognize it. */
const commandsStart = encodeMessage({ op: "commands" } as object).subarray(5, 21);

/** The requests that a server answers. */
const isForServer = ({ op }: { readonly op: string }): boolean =>
  op === "commands" || op === "hello" || op === "report";

/** The part of a hosted name that a group calls. */
interface HostedName {
  forward(request: Uint8Array, from: string): Promise<Uint8Array>;
  doubt(): void;
}

/** An open call, with the name of its receiver, and the number of times that it has been looked at. */
interface LeaderCall {
  readonly leader: string;
  ticks: number;
  giveUp(): void;
}

/** Gets the requests and the membership changes of a group, for the roles that this process has in it. */
export interface GroupListener {
  respond(request: Request, from: string): Reply | Promise<Reply>;
  /** Set while the replica of this process has the queue. */
  readonly hosted: HostedName | undefined;
  /** Set if this process has opened the queue with `store: true`, and has no data directory. */
  readonly memory: { readonly hasStopped: boolean } | undefined;
  membersChanged(hasNewLeader: boolean): void;
}

/** The members of one queue, and the calls of this process to them. */
export class Group {
  readonly #writable: Writable<Group> = this;
  readonly queue: string;
  /** The name of this process as a member and producer. */
  readonly self: string;
  readonly hooks: ExtensionHooks;
  readonly schedule: Schedule;
  /** Notified when the members change. It ends when the queue is closed. */
  readonly changes: Condition;
  /** The largest job that every member can receive. A larger one would block all that follow it. */
  readonly jobMaxBytes: number;
  /** Whether this peer has learned of the members that joined before it started. */
  readonly isReady: boolean = false;
  readonly members: readonly Member[] = [];
  /** In order of their ranks. */
  readonly replicas: readonly ReplicaMember[] = [];
  /** Why the leader has refused the last call of `status`. It does so only until it has imported an earlier release's file. */
  readonly importWait: string | undefined;
  readonly #peer: Peer;
  readonly #topic: string;
  readonly #presence: Presence;
  readonly #listener: GroupListener;
  readonly #stop: () => void;
  /** The open calls to leaders. */
  readonly #leaderCalls = new BusySet<LeaderCall>();
  #isWatchingCalls = false;
  #announcement: Announcement | undefined;
  /** Whether the shared maps have refused the last announcement, which has then been reported. */
  #isRefused = false;
  #greetings = 0;
  #sessions = 0;
  #producers = 0;

  constructor(peer: Peer, hooks: ExtensionHooks, names: { queue: string; self: string }, listener: GroupListener) {
    this.queue = names.queue;
    this.self = names.self;
    this.hooks = hooks;
    this.schedule = hooks.schedule;
    this.changes = new Condition(hooks.schedule);
    this.jobMaxBytes = hooks.maxPayloadBytes - reservedBytes;
    this.#topic = callPrefix + names.queue;
    this.#presence = peer.presence(queuePrefix + names.queue);
    this.#peer = peer;
    this.#listener = listener;
    const stopAnswering = hooks.answer(this.#topic, ({ payload, origin }) => {
      const { hosted } = listener;
      const isCommands = payload.length > 21 && payload.compare(commandsStart, 0, undefined, 5, 21) === 0;
      if (hosted !== undefined && isCommands) return hosted.forward(payload, origin);
      const request = decodeMessage<Request>(payload);
      if (hosted !== undefined && request !== undefined && isForServer(request)) return hosted.forward(payload, origin);
      const reply = request === undefined ? refusal : listener.respond(request, origin);
      return reply instanceof Promise ? reply.then(encodeReply) : encodeReply(reply);
    });
    const stopRefusing = hooks.answer(queuePrefix + names.queue, () => encodeReply(olderCallRefusal));
    const updates = this.#presence.changes();
    this.#stop = () => {
      stopAnswering();
      stopRefusing();
      void updates.return?.();
    };
    // `ready` rejects only if the peer closes, which ends the queue too.
    this.#presence.ready().then(
      () => this.#watch(updates),
      () => {},
    );
  }

  get leader(): ReplicaMember | undefined {
    return this.replicas[0];
  }

  /** Set if the queue has no leader, and can't get one while processes of an earlier release run. */
  get upgradeWait(): string | undefined {
    const { hasFile, term } = this.leader?.replica ?? {};
    if (hasFile || term || this.changes.isEnded || this.hooks.isClosing) return undefined;
    return OlderProcesses.of(this.#peer, this.hooks).reason;
  }

  /** Whether this process has been a member: a replica, a worker or a listener. */
  get hasAnnounced(): boolean {
    return this.#announcement !== undefined;
  }

  /** The largest payload that every member accepts. */
  get maxPayloadBytes(): number {
    return this.jobMaxBytes + reservedBytes;
  }

  get pageBytes(): number {
    return Math.min(pageMaxBytes, Math.floor(this.jobMaxBytes / 2));
  }

  /** Whether some running peer is not a replica of the queue. It may be about to become one. */
  get mayGrow(): boolean {
    return (
      this.#peer.peers({ where: { status: ["alive", "suspect"], dialect: "native" } }).length > this.replicas.length
    );
  }

  /**
   * Whether a new replica could find this peer: it has contacts, or has met another peer that could tell the new
   * replica about it.
   */
  get mayBeJoined(): boolean {
    const { id } = this.#peer;
    // An observer that has left, such as the CLI, can't tell a new replica about this peer.
    return (
      this.hooks.hasContacts ||
      this.#peer.peers().some((peer) => peer.id !== id && (peer.status !== "left" || !peer.isObserver))
    );
  }

  /** A unique name for a session. */
  newSession(): string {
    return `${this.self}/${++this.#sessions}`;
  }

  /** A unique producer name, for commands that this process sends beside its lanes. */
  newProducer(): string {
    return `${this.self}-${(++this.#producers).toString(36)}`;
  }

  /** Changes this process's presence entry. */
  announce(change: Omit<Announcement, "name">): void {
    if (this.changes.isEnded) return;
    const { maxPayloadBytes } = this.hooks;
    this.#announcement = { ...this.#announcement, ...change, name: this.self, maxPayloadBytes };
    this.#track(0);
  }

  /** @returns undefined if there is no reply, so that the outcome is unknown */
  async call<Name extends Op>(
    to: Member | undefined,
    typed: Request<Name> & { readonly op: Name },
  ): Promise<Reply<Name> | undefined> {
    if (to === undefined || this.changes.isEnded) return refusal;
    const request = typed as unknown as Request;
    if (to.name === this.self) {
      // A loop of local calls must not starve the event loop.
      await this.schedule.slices.turnIfOver();
      const { hosted } = this.#listener;
      if (hosted !== undefined && !this.changes.isEnded && isForServer(request))
        return this.#askUnlessReplaced(to, request, hosted.forward(encodeMessage(request), to.id) as Promise<Bytes>);
      return this.changes.isEnded ? refusal : (this.#listener.respond(request, to.id) as Reply<Name>);
    }
    return to.name === this.leader?.name
      ? this.#askUnlessReplaced(to, request, this.#send(to, request))
      : this.#ask(to, request);
  }

  /** Carries a server's request to the process with this name, which may be this one. */
  async callClient(name: string, request: Uint8Array): Promise<Uint8Array | undefined> {
    if (name !== this.self) return await this.hooks.ask(processOf(name).id, this.#topic, request, callTimeoutMs);
    // A loop of local calls must not starve the event loop.
    await this.schedule.slices.turnIfOver();
    if (this.changes.isEnded) return undefined;
    return encodeReply(await this.#listener.respond(decodeMessage<Request>(request as Bytes)!, this.#peer.id));
  }

  /** Waits before the next try after a call to this leader has failed, or until there is another leader. */
  backOff(
    tried: Member | undefined,
    earlierFailures: number,
    maxMs: number = Number.POSITIVE_INFINITY,
  ): Promise<boolean> {
    return this.changes.until(
      () => leadOf(this.leader) !== leadOf(tried),
      Math.min(maxMs, repeatDelayMs(earlierFailures)),
    );
  }

  /** Asks the leader to call this member. An idle leader would not notice that this member's session has ended. */
  async greet(): Promise<void> {
    const greeting = ++this.#greetings;
    for (let failures = 0; this.#announcement !== undefined && greeting === this.#greetings; failures++) {
      const { leader } = this;
      if ((await this.call(leader, { op: "hello", member: this.self })) !== undefined) return;
      await this.backOff(leader, failures);
    }
  }

  /** Whether the replicas that a write needs are there, as far as the leader has announced. */
  get hasEnoughReplicas(): boolean {
    if (this.leader === undefined) return false;
    const { copies, shortage, startWait, error } = this.leader.replica;
    return (startWait ?? error) === undefined && shortage === undefined && this.replicas.length >= copies;
  }

  /**
   * Explains in an error message why a call has not succeeded. @param reason - the reason for the leader's last refusal
   */
  explain(reason: string | undefined): string {
    const directory = this.hooks.dataDirectory?.path;
    const { upgradeWait } = this;
    if (upgradeWait !== undefined) return upgradeWait;
    if (this.leader === undefined && isStore(this.queue))
      return directory === undefined
        ? "no data directory stores it. Start the service that has one, or give this peer a dataDir"
        : `no process has opened it in ${directory}. Check the storage events`;
    if (this.leader === undefined && directory !== undefined)
      return `no process has opened it in ${directory}. Check the storage events, and that store is not false`;
    if (this.leader === undefined && this.#listener.memory?.hasStopped && !this.#peer.isDraining)
      return "this process has left it to data directories, and none of them is running. Start them. If they are gone for good, restart this process, which begins an empty queue in memory";
    if (this.leader === undefined && this.hooks.isUnconfigured)
      return `it has no replica, because ${unconfiguredText}. To keep the jobs only in memory, pass store: true and copies: 1`;
    if (this.leader === undefined)
      return "it has no replica, so all copies are missing. Start the service that stores it. Otherwise open it in two processes with store: true, or give the peer a dataDir";
    const { copies, shortage, startWait, error, hasFile } = this.leader.replica;
    if (error !== undefined && (shortage?.voters ?? 1) === 1)
      return `the data directory at ${this.leader.address} cannot store it: ${error}`;
    if (startWait !== undefined) {
      const { text, remedy } = describeFirstStartWait(this.queue, startWait);
      return `it ${text}: ${remedy}`;
    }
    if (shortage !== undefined) {
      const replicas = runningReplicasOf(this.replicas);
      const { text, remedy } = describeShortage(this.queue, shortage, replicas, ownServicesOf(this.hooks));
      return `it ${text}: ${shortage.failing.length > 0 && reason !== undefined ? `${reason}; ` : ""}${remedy}`;
    }
    const missing = copies - this.replicas.length;
    if (missing <= 0) return reason ?? "its replicas have not answered";
    const remedy =
      directory === undefined && !isStore(this.queue) && !hasFile
        ? "Open it in more processes with store: true, or pass copies: 1 for development"
        : `Each data directory is one replica: start the other machines. Remove the seeds and peers only if there have never been others, because they may have ${contentOf(this.queue)} that this one lacks. If they are gone for good, run: ${commandFor(this.queue, "recover")} --copies 1`;
    return `it needs ${copies} replicas, and ${missing} ${missing === 1 ? "is" : "are"} missing. ${remedy}`;
  }

  end(): void {
    this.changes.end();
    this.#stop();
    if (this.#announcement !== undefined && !this.schedule.isEnded) this.#presence.untrack(presenceKey);
  }

  async #ask<Message extends object>(to: Member, request: object): Promise<Message | undefined> {
    return decodeAnswer(await this.#send(to, request));
  }

  #send(to: Member, request: object): Promise<Bytes | undefined> {
    return this.hooks.ask(to.id, this.#topic, encodeMessage(request), callTimeoutMs);
  }

  /**
   * Asks the leader. The call is given up when that leader is replaced, because neither a stalled nor a closing process
   * answers it. The outcome is unknown, as if that process had died.
   */
  #askUnlessReplaced<Message extends object>(
    to: Member,
    request: Request,
    answering: Promise<Bytes | undefined>,
  ): Promise<Message | undefined> {
    return new Promise((resolve) => {
      const end = (answer?: Bytes): void => {
        this.#leaderCalls.delete(call);
        const reply = decodeAnswer<Reply>(answer);
        if (request.op === "commands" && request.lane === "status")
          this.#writable.importWait = reply?.ok ? undefined : reply?.reason;
        resolve(reply as Message | undefined);
      };
      const call = { leader: to.name, giveUp: end, ticks: 0 };
      if (to.name === this.leader?.name) this.#leaderCalls.add(call);
      if (this.replicas.length > 1) this.#watchCalls();
      void answering.then(end);
    });
  }

  /**
   * An idle deployment sends no heartbeats, so only a call that waits shows that its leader has stalled. The caller then
   * asks the other replicas to check it. A stall of this process counts as one tick.
   */
  #watchCalls(): void {
    if (this.#isWatchingCalls) return;
    this.#isWatchingCalls = true;
    this.schedule.after(doubtMs / 2, () => {
      this.#isWatchingCalls = false;
      if (this.#leaderCalls.size === 0 || this.changes.isEnded) return;
      let isLate = false;
      for (const call of this.#leaderCalls) isLate = ++call.ticks % 2 === 0 || isLate;
      this.#giveUpReplaced();
      const other = isLate ? this.replicas.find((one) => one !== this.leader) : undefined;
      if (other !== undefined && this.#listener.hosted !== undefined) this.#listener.hosted.doubt();
      else if (other !== undefined) for (const one of this.replicas.slice(1)) void this.#ask(one, { op: "check" });
      this.#watchCalls();
    });
  }

  /**
   * Publishes the announcement. Full shared maps refuse it, and most callers could not pass on an error, so a failure
   * is reported and retried.
   */
  #track(earlierFailures: number): void {
    const announcement = this.#announcement;
    try {
      this.#presence.track(presenceKey, json(entryValueOf(this.queue, announcement!)));
      this.#isRefused = false;
    } catch (error) {
      if (this.schedule.isEnded) return;
      const message = `cannot join ${titleOf(this.queue)} yet: ${(error as Error).message}`;
      if (!this.#isRefused) this.hooks.emit({ type: "storage", code: "queue-not-joined", path: "", message });
      this.#isRefused = true;
      this.schedule.after(repeatDelayMs(earlierFailures), () => {
        if (!this.changes.isEnded && announcement === this.#announcement) this.#track(earlierFailures + 1);
      });
    }
    this.#refresh();
  }

  async #watch(updates: AsyncIterable<unknown>): Promise<void> {
    this.#writable.isReady = true;
    this.#refresh();
    for await (const _ of updates) {
      // Calls from a process that is no member are refused. So before a departed member is removed, its last calls are
      // read, such as a worker's last result or a leader's last events.
      const lastCalls = this.hooks.lastCallsOf(this.#departed());
      if (lastCalls !== undefined) await lastCalls;
      this.#refresh();
    }
  }

  /** The peers of the {@link members} that no longer have a presence entry. */
  #departed(): string[] {
    if (this.hooks.dataDirectory === undefined || this.changes.isEnded) return [];
    const present = new Set(this.#presence.list().map((entry) => memberOf(entry)?.name));
    return this.members.filter(({ name }) => !present.has(name)).map(({ id }) => id);
  }

  #giveUpReplaced(): void {
    for (const call of this.#leaderCalls) if (this.#isReplaced(call)) call.giveUp();
  }

  /**
   * Whether another replica has taken the place of a call's receiver. Until then, calls to a leader that has left stay
   * open, because no other process could answer them.
   *
   * While nobody leads, calls go to a follower. Its refusal says that a call has had no effect, so it is worth a short
   * wait. But that follower may be stalled.
   */
  #isReplaced({ leader, ticks }: LeaderCall): boolean {
    if ((this.leader?.replica.term ?? 0) > 0 && this.leader!.name !== leader)
      return ticks > 1 || this.replicas.find(({ name }) => name === leader)?.replica.term !== 0;
    return this.leader !== undefined && !this.members.some(({ name }) => name === leader);
  }

  #refresh(): void {
    if (!this.isReady || this.changes.isEnded) return;
    const members = this.#presence.list().flatMap((entry) => memberOf(entry) ?? []);
    const before = leadOf(this.leader);
    this.#writable.members = members;
    this.#writable.replicas = replicasOf(members);
    this.#giveUpReplaced();
    if (this.#leaderCalls.size > 0 && this.replicas.length > 1) this.#watchCalls();
    const limits = this.members.flatMap(({ maxPayloadBytes }) => maxPayloadBytes ?? []);
    this.#writable.jobMaxBytes = Math.min(this.hooks.maxPayloadBytes, ...limits) - reservedBytes;
    const hasNewLeader = leadOf(this.leader) !== before;
    // The loops that start here must not inherit the async context of whoever has called the queue.
    this.schedule.runner.isolated(() => this.#listener.membersChanged(hasNewLeader));
    if (hasNewLeader) void this.greet();
    this.changes.notify();
  }
}
