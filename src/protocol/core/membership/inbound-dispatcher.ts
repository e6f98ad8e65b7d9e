import type { Handshake } from "../links/handshake.ts";
import { directoryOf, type HelloSelf } from "../links/hello.ts";
import type { Contact } from "../model/identity.ts";
import { type Hello, type Message, observerBit } from "../model/message.ts";
import type { PeerEventOf } from "../peer-events.ts";
import { DuplicateIdentity } from "./duplicate-identity.ts";
import type { NeighborSearch } from "./neighbor-search.ts";
import { dialUnlessLinked, ipOf, type OverlayContext } from "./overlay-context.ts";
import type { Shuffler } from "./shuffler.ts";

/** The steps in which two peers agree to become neighbors. The overlay implements them, as it owns the active view. */
export interface NeighborNegotiation {
  /** A peer that was dialed as a possible neighbor has said hello. */
  onCandidate(now: number, handshake: Handshake, contact: Contact): void;
  onRequest(now: number, handshake: Handshake, priority: "high" | "low"): void;
  onReply(now: number, handshake: Handshake, isAccepted: boolean): void;
}

/**
 * Handles frames from peers that are not neighbors. The state of the link's handshake decides what is valid:
 * - `greeting`: only a hello.
 * - `greeted`: a request, such as a neighbor request, a shuffle or a member list query.
 * - `asked`: the reply to this peer's request.
 * - `parting`: any frame. All are ignored, except that a `disconnect` closes the link.
 *
 * Any other frame closes the link.
 *
 * Specification: docs/internals/protocol/connections.md, "Handshake".
 */
export class InboundDispatcher {
  readonly #self: HelloSelf;
  readonly #context: OverlayContext;
  readonly #search: NeighborSearch;
  readonly #shuffler: Shuffler;
  readonly #negotiation: NeighborNegotiation;
  readonly #duplicates: DuplicateIdentity;

  constructor(
    self: HelloSelf,
    context: OverlayContext,
    search: NeighborSearch,
    shuffler: Shuffler,
    negotiation: NeighborNegotiation,
  ) {
    this.#self = self;
    this.#context = context;
    this.#search = search;
    this.#shuffler = shuffler;
    this.#negotiation = negotiation;
    this.#duplicates = new DuplicateIdentity(self);
  }

  receive(now: number, handshake: Handshake, message: Message): void {
    const { handshakes, io } = this.#context;
    const { state } = handshake;
    handshake.rttMs = now - handshake.saidAt;
    if (state === "parting") {
      // Both sides have said goodbye at the same time, so neither has to wait. Other messages were sent before the
      // goodbye arrived.
      if (message.type === "disconnect") handshakes.close(handshake);
    } else if (state === "greeting" && message.type === "hello") this.#onHello(now, handshake, message);
    else if (state === "asked" && this.#onReply(now, handshake, message)) return;
    else if (state !== "greeted" || !this.#onRequest(now, handshake, message)) {
      handshakes.fail(now, handshake, "garbage");
      const text = `unexpected message: ${message.type}`;
      io.emit(now, { type: "turned-away", remote: handshake.address, reason: "misbehaved", message: text });
    }
  }

  #onHello(now: number, handshake: Handshake, hello: Hello): void {
    const { io, handshakes } = this.#context;
    if (this.#duplicates.isProvenBy(hello)) {
      const event = this.#duplicates.report(hello);
      if (event !== undefined) io.emit(now, event);
      handshakes.refuseDuplicate(now, handshake);
    } else if (handshake.purpose === "identify") {
      this.#context.reconnect.onStartAddressAnswered(handshake.address, hello.self.id);
      handshakes.close(handshake);
    } else this.#onPeerHello(now, handshake, hello);
  }

  #onPeerHello(now: number, handshake: Handshake, hello: Hello): void {
    const { handshakes, views, reconnect, io } = this.#context;
    const { purpose, contact: expected } = handshake;
    const failure = handshakes.hello(now, handshake, hello);
    if (purpose !== "accepted" && views.addresses.includes(handshake.address)) {
      reconnect.onStartAddressAnswered(handshake.address, hello.self.id);
    }
    // Another peer uses that address now.
    if (expected !== undefined && expected.id !== hello.self.id) views.forget(expected.id);
    if (failure !== undefined) {
      // Emitted before the failure, so that a peer that cannot join knows the reason.
      if (failure === "mismatched") {
        // A peer may advertise another address than the dialed one, which is the one that the user has configured.
        const address = purpose === "accepted" ? hello.self.address : handshake.address;
        io.emit(now, { type: "mismatched", address, theirs: hello.network, ...this.#otherDirectoryOf(hello) });
      }
      handshakes.fail(now, handshake, failure);
    } else if (expected !== undefined && this.#isUnexpectedPeer(handshake, expected)) this.#hangUp(now, handshake);
    else if (purpose === "shuffle") handshakes.say(now, handshake, "asked", this.#shuffler.createShuffle());
    else if (purpose !== "accepted") this.#negotiation.onCandidate(now, handshake, hello.self);
  }

  /** The fields of `mismatched` for a peer that differs in the option `directory` only. */
  #otherDirectoryOf(hello: Hello): Pick<PeerEventOf<"mismatched">, "directory" | "isObserver"> {
    const directory = directoryOf(hello);
    if (hello.network !== this.#self.network || directory === undefined || directory === directoryOf(this.#self))
      return {};
    return { directory, isObserver: (hello.capabilities & observerBit) !== 0 };
  }

  /**
   * Whether an unknown peer has answered in place of a known one. It may belong to another deployment that was given
   * the same IP. At an address from the user, any peer is welcome.
   */
  #isUnexpectedPeer({ contact, address }: Handshake, expected: Contact): boolean {
    const { views, reconnect } = this.#context;
    const { id } = contact!;
    if (id === expected.id || views.addresses.includes(address)) return false;
    return !reconnect.isKnown((one) => one.id === id);
  }

  #hangUp(now: number, handshake: Handshake): void {
    const { handshakes, reconnect, views } = this.#context;
    handshakes.close(handshake);
    reconnect.forget({ address: handshake.address });
    // A configured host name may resolve to this address, where any peer is welcome. So retry those names.
    reconnect.expect(now, views.addresses);
    this.#search.resume(now);
  }

  /** Handles a request from a peer that has said hello but is not a neighbor. @returns false if it is unexpected */
  #onRequest(now: number, handshake: Handshake, message: Message): boolean {
    const { handshakes, views, sources } = this.#context;
    if (message.type === "neighbor-request") this.#negotiation.onRequest(now, handshake, message.priority);
    else if (message.type === "shuffle") {
      handshakes.say(now, handshake, "parting", { type: "shuffle-reply", contacts: views.pickForShuffle() });
      this.#search.meet(now, [...message.contacts, handshake.contact!]);
    } else {
      const answer = sources.answerTo(now, message);
      if (answer === undefined) return false;
      handshakes.say(now, handshake, "greeted", answer);
    }
    return true;
  }

  /** Handles the reply to this peer's request. @returns false if the message is unexpected */
  #onReply(now: number, handshake: Handshake, message: Message): boolean {
    const { handshakes, views } = this.#context;
    const contact = handshake.contact!;
    if (handshake.purpose === "shuffle") {
      if (message.type !== "shuffle-reply") return false;
      handshakes.close(handshake);
      // The other side is alive, but may no longer be in the passive view.
      this.#search.meet(now, [...message.contacts, contact]);
      // The shuffle has measured this contact's round trip. If a neighbor's is much longer, the contact replaces it.
      if (views.replacedBy(now, ipOf(handshake), handshake.rttMs) !== undefined)
        dialUnlessLinked(now, this.#context, "near", contact);
      return true;
    }
    if (message.type === "shuffle-reply") {
      // A peer without a free slot suggests other contacts before it refuses the neighbor request.
      for (const other of message.contacts) views.remember(other);
      return true;
    }
    if (message.type !== "neighbor-reply") return false;
    this.#negotiation.onReply(now, handshake, message.accepted);
    return true;
  }
}
