import type { Components, EventOf } from "./components.ts";

/** Number of peers from the member list that are dialed when no other contact is left. */
const contactsInNeed = 8;

type Targets = Pick<
  Components,
  | "catchUp"
  | "healthChecker"
  | "classic"
  | "directory"
  | "effects"
  | "directoryBootstrap"
  | "hasFullDirectory"
  | "joinStatus"
  | "outbox"
  | "overlay"
  | "publisher"
  | "registration"
  | "self"
  | "maps"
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
    const { effects, joinStatus, suspicion, healthChecker, overlay, directory, classic, self } = this.#components;
    const { seed, contacts } = event;
    const ignored = self.isNativeOnly && event.classic.length > 0 && { ignoredClassicPeers: event.classic.length };
    effects.notify({ type: "registered", seed, contacts: contacts.length, ...ignored });
    joinStatus.onRegistered(contacts);
    suspicion.connectivity.onSeedAnswered(now);
    healthChecker.onSeedAnswered(now);
    overlay.onSeedContacts(now, contacts, event.roundTripMs);
    directory.onSeedContacts(now, contacts);
    // A slow seed may have been mistaken for a classic one before it answered.
    classic.becameNative(now, seed);
    if (!self.isNativeOnly) classic.know(now, event.classic);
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
    const mismatch = { ...event, ours: self.network };
    joinStatus.onMismatch(mismatch);
    effects.notify(mismatch);
  }

  onContactsNeeded(now: number): void {
    const { registration, overlay, directory, catchUp } = this.#components;
    registration.askAll(now);
    overlay.fallBackOn(now, directory.fallbackContacts(contactsInNeed));
    // Catch-up may be waiting for publishers that have since died or left.
    if (overlay.isAlone) catchUp.alone(now);
  }

  onAlone(now: number, event: EventOf<"alone">): void {
    const { effects, joinStatus, publisher, maps, catchUp, directoryBootstrap } = this.#components;
    effects.notify({ ...event, message: `there is no other peer${joinStatus.whyAlone}` });
    publisher.alone(now);
    maps.onAlone(now);
    catchUp.alone(now);
    directoryBootstrap?.alone(now);
  }

  /** With a full member list, the join ends only when `DirectoryBootstrap` has received it. */
  onOverlayJoined(event: EventOf<"joined">): void {
    const { hasFullDirectory, outbox } = this.#components;
    if (!hasFullDirectory) outbox.push({ type: "join-ended", isAlone: event.alone });
  }

  onJoinEnded(now: number, event: EventOf<"join-ended">): void {
    const { directory, topics, maps, effects, classic } = this.#components;
    directory.onJoinEnded();
    topics.joined(now);
    maps.onJoinEnded(now);
    effects.notify({ type: "joined", alone: event.isAlone && !classic.knowsPeers });
  }
}
