import type { Components, EventOf } from "./components.js";

/** Number of peers from the directory that are dialed when no other contact is left. */
const contactsInNeed = 8;

type Targets = Pick<
  Components,
  | "catchUp"
  | "checker"
  | "classic"
  | "directory"
  | "effects"
  | "firstCopy"
  | "holdsAll"
  | "joinStatus"
  | "outbox"
  | "overlay"
  | "publisher"
  | "registration"
  | "self"
  | "state"
  | "suspicion"
  | "topics"
>;

/** Routes the events of seed registration and of the search for the network. */
export class JoinRoutes {
  readonly #components: Targets;

  constructor(components: Targets) {
    this.#components = components;
  }

  onRegistered(now: number, event: EventOf<"registered">): void {
    const { effects, joinStatus, suspicion, checker, overlay, directory } = this.#components;
    const { seed, contacts, classic } = event;
    effects.notify({ type: "registered", seed, contacts: contacts.length });
    joinStatus.onRegistered(contacts);
    suspicion.connectivity.seedAnswered(now);
    checker.seedAnswered(now);
    overlay.meet(now, contacts);
    directory.met(now, contacts);
    // A slow seed may have been mistaken for a classic one before it answered.
    this.#components.classic.becameNative(now, seed);
    this.#components.classic.know(now, classic);
    overlay.checkAlone(now);
  }

  onSeedFailed(now: number, event: EventOf<"seed-failed">): void {
    const { effects, overlay } = this.#components;
    effects.notify(event);
    overlay.checkAlone(now);
  }

  /** The search resumes only after the seed is added. Otherwise it would conclude that this peer is alone. */
  onSeedFound(now: number, event: EventOf<"seed-found">): void {
    const { registration, effects, overlay } = this.#components;
    if (registration.add(now, event.address)) effects.notify(event);
    overlay.search(now);
  }

  onPossibleNativePeer(event: EventOf<"may-be-native">): void {
    const { registration, overlay } = this.#components;
    // This address is only a fallback: a seed that answers knows more peers.
    if (registration.answering === 0) overlay.meetAddress(event.address);
  }

  onNetworkMismatch(event: EventOf<"mismatched">): void {
    const { joinStatus, effects, self } = this.#components;
    joinStatus.onNetworkMismatch(event.address, event.theirs);
    effects.notify({ ...event, ours: self.network });
  }

  onContactsNeeded(now: number): void {
    const { registration, overlay, directory, catchUp } = this.#components;
    registration.askAll(now);
    overlay.fallBackOn(now, directory.some(contactsInNeed));
    // Catch-up may be waiting for publishers that have since died or left.
    if (overlay.isAlone) catchUp.alone(now);
  }

  onAlone(now: number, event: EventOf<"alone">): void {
    const { effects, joinStatus, publisher, state, catchUp, firstCopy } = this.#components;
    effects.notify({ ...event, message: `there is no other peer${joinStatus.whyAlone}` });
    publisher.alone(now);
    state.alone(now);
    catchUp.alone(now);
    firstCopy?.alone(now);
  }

  /** With a full directory, the join ends only when `DirectoryBootstrap` has received it. */
  onOverlayJoined(event: EventOf<"joined">): void {
    const { holdsAll, outbox } = this.#components;
    if (!holdsAll) outbox.push({ type: "join-ended", isAlone: event.alone });
  }

  onJoinEnded(now: number, event: EventOf<"join-ended">): void {
    const { topics, effects, classic } = this.#components;
    topics.joined(now);
    effects.notify({ type: "joined", alone: event.isAlone && !classic.knowsPeers });
  }
}
