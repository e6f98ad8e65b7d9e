/** What modules with a protocol of their own, such as `hearsay/queue`, need of a peer beyond its public methods. */

import type { Address } from "../../protocol/core/model/address.ts";
import type { PeerId } from "../../protocol/core/model/identity.ts";
import type { PeerState } from "../../protocol/core/model/record.ts";
import { type Contacts, contactsOf } from "./contacts.ts";
import type { DataDirectory } from "./data-directory.ts";
import type { AttemptFailedEvent } from "./events/attempt-failed-event.ts";
import type { HandlerErrorEvent } from "./events/call-events.ts";
import type { HandlerWarnings } from "./events/handler-warnings.ts";
import type { QueueTroubleEvent } from "./events/queue-trouble-event.ts";
import type { StorageEvent } from "./events/storage-event.ts";
import type { Interceptors } from "./interceptors.ts";
import type { Exclusion } from "./membership/exclusion.ts";
import type { Bytes } from "./messages/payload.ts";
import type { PeerServices } from "./peer-services.ts";
import type { DeclaredPause } from "./scheduling/declared-pause.ts";
import type { DrainHold } from "./scheduling/drain-hooks.ts";
import type { Schedule } from "./scheduling/schedule.ts";
import type { InternalResponder } from "./short-path/internal-calls.ts";

/** The key of a peer's `ExtensionHooks`. It uses `Symbol.for`, because an extension may be bundled separately. */
export const extensionKey: unique symbol = Symbol.for("hearsay.extension");

/** What the hosts of one set of shards have done in one process. The metrics' `HELP` lines define the counts. */
export interface ShardCounts {
  open: number;
  moves: number;
  failedOpens: number;
  failedWrites: number;
}

/** The internal API that one peer exposes to extensions. */
export class ExtensionHooks {
  readonly maxPayloadBytes: number;
  /** Whether the peer was given seeds or peers to join through. */
  readonly hasContacts: boolean;
  readonly contacts: Contacts;
  readonly pause: DeclaredPause;
  /** Set if the peer has the option `dataDir`. */
  readonly dataDirectory: DataDirectory | undefined;
  /** Timers and time slices, which also work in virtual time. */
  readonly schedule: Schedule;
  readonly interceptors: Interceptors;
  readonly handlerWarnings: HandlerWarnings;
  /** By the names of the shards that this peer has hosted. */
  readonly shardCounts: Map<string, ShardCounts> = new Map();
  readonly #services: PeerServices;
  readonly #service: string | undefined;

  constructor(
    services: PeerServices,
    traits: {
      maxPayloadBytes: number;
      hasContacts?: boolean;
      contacts?: Contacts | undefined;
      maxPauseMs?: number | undefined;
      dataDirectory?: DataDirectory | undefined;
      service?: string | undefined;
    },
  ) {
    const { maxPayloadBytes, hasContacts = false } = traits;
    this.pause = services.pause;
    this.dataDirectory = traits.dataDirectory;
    this.hasContacts = hasContacts;
    this.contacts = traits.contacts ?? contactsOf([], false);
    this.maxPayloadBytes = maxPayloadBytes;
    this.schedule = services.schedule;
    this.interceptors = services.interceptors;
    this.handlerWarnings = services.handlerWarnings;
    this.#services = services;
    this.#service = traits.service;
    services.pause.start(traits.maxPauseMs);
    services.isUnconfigured = !hasContacts && traits.dataDirectory === undefined;
  }

  /** The services that this process belongs to, sorted: those of its data directory, or else its own. */
  get serviceNames(): readonly string[] {
    const recorded = this.dataDirectory?.profile.services ?? [];
    return recorded.length > 0 || this.#service === undefined ? [...recorded].sort() : [this.#service];
  }

  /** What keeps exclusive work to one process, without the option `atLeast`. */
  get exclusion(): Exclusion {
    return this.#services.membership.exclusion;
  }

  /** See `PeerServices.isUnconfigured`. */
  get isUnconfigured(): boolean {
    return this.#services.isUnconfigured;
  }

  /** Unlike `Peer.isDraining`, this stays false if the peer closes without a drain. */
  get hasDrainBegun(): boolean {
    return this.#services.drainHooks.phase !== "idle";
  }

  /** Whether the peer has begun to close, and takes no more calls. */
  get isClosing(): boolean {
    return this.#services.server.isClosing;
  }

  /** When the peer's drain times out, by `schedule.now`. Infinity until it begins. */
  get drainDeadline(): number {
    return this.#services.drainHooks.deadline;
  }

  /** The number of responders, workers of `Peer.work`, holders of locks and listener calls that a drain awaits. */
  get runningHandlers(): number {
    return this.runningResponders + this.#services.listeners.pending;
  }

  /** Like {@link runningHandlers}, without the listener calls. */
  get runningResponders(): number {
    return this.#services.server.runs.calls + this.#services.drainHooks.holds.size;
  }

  /**
   * Makes any drain wait as for a running responder, and fail if the work outlasts its timeout.
   *
   * @returns a function that ends the hold
   */
  holdDrain(hold: DrainHold): () => void {
    return this.#services.drainHooks.addHold(hold);
  }

  /**
   * Names the work behind a drain hook in the messages of a slow or failed drain.
   *
   * @param describe - returns undefined while nothing is unfinished
   * @returns a function that removes it
   */
  explainDrain(describe: () => string | undefined): () => void {
    return this.#services.drainHooks.addExplanation(describe);
  }

  /** Looks up a peer in the member list. */
  peer(id: string): PeerState | undefined {
    return this.schedule.runner.call((core) => core.peer(id as PeerId));
  }

  /** See `PeerCore.peerAt`. */
  peerAt(address: Address): PeerId | "seed" | undefined {
    return this.schedule.runner.call((core, now) => core.peerAt(now, address));
  }

  /** Whether any peer has called `Peer.work` for this topic. */
  hasTopicWorker(topic: string): boolean {
    return this.#services.queueHints.isOffered("works", topic);
  }

  /** Like `Peer.answer`, but hidden from interceptors and from the topic table. */
  answer(topic: string, responder: InternalResponder): () => void {
    return this.#services.internalCalls.answer(topic, responder);
  }

  /**
   * Asks one peer, hidden from interceptors. The payload is not copied. The call keeps no order with other calls, with
   * messages or with gossip.
   *
   * @returns undefined if there is no answer
   */
  ask(to: string, topic: string, payload: Uint8Array, timeoutMs: number): Promise<Bytes | undefined> {
    return new Promise((resolve) => this.#services.internalCalls.ask(to as PeerId, topic, payload, timeoutMs, resolve));
  }

  /**
   * The news that peers are gone may overtake their last calls, if this process has stalled.
   *
   * @returns a promise that resolves when those have been read, or undefined if there can be none
   */
  lastCallsOf(ids: readonly string[]): Promise<void> | undefined {
    return this.#services.internalCalls.lastCallsOf(ids as PeerId[]);
  }

  /**
   * Emits an event of the peer. Without a listener, these become warnings: `storage`, a new `queue-trouble`, and a
   * `handler-error` that repeats no `attempt-failed`.
   */
  emit(event: StorageEvent | AttemptFailedEvent | QueueTroubleEvent | HandlerErrorEvent): void {
    if (event.type === "handler-error" && event.jobId === undefined) this.handlerWarnings.unheard(event);
    if (event.type === "storage") this.#services.emitLoss(event);
    else if (event.type === "queue-trouble") this.#services.emitLoss(event, !event.isResolved);
    else this.#services.events.emit(event.type, event, undefined);
  }

  /** See `UnclaimedMessages.pause`. */
  pauseUnclaimed(): () => void {
    return this.#services.unclaimed.pause();
  }

  /** Whether the application listens for an event. */
  hasListener(type: (AttemptFailedEvent | HandlerErrorEvent)["type"]): boolean {
    return this.#services.events.has(type);
  }

  /**
   * Writes to the peer's logger, or else emits a process warning. @param frames - the stack of an error that it is
   * about
   */
  warn(message: string, frames?: readonly string[]): void {
    this.#services.warn(message, frames);
  }

  /**
   * Makes `close` await the hook before the peer leaves. If the hook rejects during a drain, `drain` rejects too.
   *
   * @returns a function that removes the hook
   */
  onClose(hook: () => Promise<void>): () => void {
    return this.#services.drainHooks.addCloseHook(hook);
  }
}
