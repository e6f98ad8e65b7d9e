import { successorQuestion } from "../fanout/successor.ts";
import { broken } from "../invariant.ts";
import type { DropReason } from "../membership/overlay-context.ts";
import type { Neighbor } from "../model/identity.ts";
import type { ComponentEvent, Components } from "./components.ts";
import { DeliveryRoutes } from "./delivery-routes.ts";
import { DirectoryRoutes } from "./directory-routes.ts";
import { FailureRoutes } from "./failure-routes.ts";
import { JoinRoutes } from "./join-routes.ts";
import { NatRoutes } from "./nat-routes.ts";
import { NeighborRoutes } from "./neighbor-routes.ts";

/** A chain of events, each caused by the one before, counts as a cycle at this length. Real chains are short. */
const chainMax = 10_000;

/**
 * Delivers each event of a component to the components that need it.
 *
 * Components put their events into an outbox, which the peer drains after each input and each timer. So a component has
 * returned before any of its events is handled, and handlers never nest. The model is the outbox in iroh-gossip's
 * `proto/topic.rs`.
 *
 * The router holds no protocol state. An event with one receiver is delivered in the switch below. Other events have a
 * method in one of the `*-routes.ts` files, where the order of calls decides the order of frames and further events.
 */
export class EventRouter {
  readonly #components: Components;
  readonly #delivery: DeliveryRoutes;
  readonly #neighbors: NeighborRoutes;
  readonly #join: JoinRoutes;
  readonly #failure: FailureRoutes;
  readonly #directory: DirectoryRoutes;
  readonly #nat: NatRoutes;
  /** The events taken from the outbox, as a stack: the last one is handled next. */
  readonly #stack: ComponentEvent[] = [];
  /** For each event in `#stack`, the length of the chain of events that has led to it. */
  readonly #depths: number[] = [];

  constructor(components: Components) {
    this.#components = components;
    this.#delivery = new DeliveryRoutes(components);
    this.#join = new JoinRoutes(components);
    this.#failure = new FailureRoutes(components);
    this.#nat = new NatRoutes(components);
    this.#neighbors = new NeighborRoutes(components, this.#nat);
    this.#directory = new DirectoryRoutes(components, this.#nat, this.#neighbors);
  }

  /**
   * Handles the events of the outbox in their order, each one's consequences before the next. For example, a batch
   * reaches the sequencer before the history takes the next one.
   *
   * A cycle of events is a bug, and must not hang the peer. So it is reported, and broken by dropping consequences of
   * one type until this call ends.
   */
  drain(now: number): void {
    const { outbox } = this.#components;
    const stack = this.#stack;
    const depths = this.#depths;
    let depth = 0;
    let cyclic: ComponentEvent["type"][] | undefined;
    while (outbox.length > 0 || stack.length > 0) {
      while (outbox.length > 0) {
        stack.push(outbox.pop()!);
        depths.push(depth + 1);
      }
      const event = stack.pop()!;
      depth = depths.pop()!;
      if (depth > 1 && cyclic?.includes(event.type)) continue;
      this.#route(now, event);
      if (depth >= chainMax && outbox.length > 0) cyclic = [...(cyclic ?? []), event.type];
    }
    if (cyclic === undefined) return;
    const report = this.#components.effects.brokenInvariant ?? broken;
    report(`one input does bounded work (endless loop of the event ${cyclic.join(", ")})`);
  }

  /** Drops a neighbor at once, ahead of the events in the outbox. */
  drop(now: number, neighbor: Neighbor, reason: DropReason): void {
    this.#neighbors.drop(now, neighbor, reason);
  }

  #route(now: number, event: ComponentEvent): void {
    const components = this.#components;
    switch (event.type) {
      // Messages. The most frequent events come first.
      case "delivered":
        this.#delivery.onNewBatch(now, event.batch, event.round, event.arrivedAt);
        break;
      case "fanout-received":
        this.#delivery.onDirectBatch(now, event);
        break;
      case "unretained":
        this.#delivery.onUnretainedBatch(event);
        break;
      case "fanout-acked":
        components.publisher.onFanoutAcked(now, event.batch, event.readers);
        break;
      case "fanout-capacity":
        components.publisher.onCapacity(now);
        break;
      case "taken":
        components.publisher.onBarrierAcked(now, event.neighbor, event.mark);
        break;
      // These matter only to the application.
      case "published":
      case "sent":
      case "send-failed":
      case "answered":
      case "unanswered":
      case "entry":
      case "caught-up":
      case "undialable":
      case "turned-away":
        components.effects.notify(event);
        break;
      case "publish-failed":
        this.#delivery.onPublishFailed(event);
        break;
      case "duplicate":
        components.counters.duplicates++;
        break;
      case "relay":
        components.plumtree.relay(now, event.id, event.tree, event.isFor);
        break;
      case "incomplete":
        components.plumtree.announce(now, event);
        break;
      case "classic-message":
        if (!components.history.has(event.batch)) components.plumtree.publish(now, event.batch);
        break;

      // Repair and catch-up
      case "served":
        components.publisher.onRepairSent(now, event.neighbor, event.batch);
        break;
      case "repair-unwanted":
        components.inventory.offer(now, event.neighbor, [event.origin]);
        break;
      case "unconfirmed":
        components.keepalive.probeNow(now, event.neighbor);
        break;
      case "gap":
        this.#delivery.onGap(event);
        break;
      case "skipped":
        components.sequencer.skipped(event.origin, event.epoch, event.frontier);
        break;
      case "held-collected":
        event.end(now);
        break;

      // Neighbors
      case "acked":
        this.#neighbors.onAck(now, event);
        break;
      case "probe-missed":
        this.#failure.onProbeMissed(now, event);
        break;
      case "turn-missed":
        components.healthChecker.askNeighborsToCheck(event.neighbor.contact.id);
        break;
      case "confirmed-silent":
        components.healthChecker.confirmSilence(now, event.neighbor.contact.id);
        break;
      case "silent":
      case "slow":
      case "unresponsive":
        this.#neighbors.drop(now, event.neighbor, event.type);
        break;
      case "was-away":
        components.directory.onStall(now, event.forMs);
        break;
      case "neighbor-up":
        this.#neighbors.onUp(now, event.neighbor);
        break;
      case "neighbor-down":
        this.#neighbors.onDown(now, event);
        break;

      // Joining
      case "registered":
        this.#join.onRegistered(now, event);
        break;
      case "seed-failed":
        this.#join.onSeedFailed(now, event);
        break;
      case "classic-seed":
        components.classic.registerWith(now, event.seed);
        break;
      case "seed-found":
        this.#join.onSeedFound(now, event);
        break;
      case "own-id-seen":
        components.overlay.identify(now, event.address);
        break;
      case "own-address-seen":
        components.duplicateAddresses.onSeedReport(now, event.address, event.ids);
        break;
      case "duplicate-identity":
        components.effects.notify(event);
        break;
      case "peer-found":
        // A user has named this peer as a seed, in order to join through it.
        components.overlay.meet(now, [event.contact]);
        break;
      case "may-be-native":
        this.#join.onPossibleNativePeer(event);
        break;
      case "address-failed":
        components.joinStatus.onAddressFailed(event.address, event.reason);
        break;
      case "mismatched":
        this.#join.onNetworkMismatch(event);
        break;
      case "contacts-needed":
        this.#join.onContactsNeeded(now);
        break;
      case "alone":
        this.#join.onAlone(now, event);
        break;
      case "joined":
        this.#join.onOverlayJoined(event);
        break;
      case "join-ended":
        this.#join.onJoinEnded(now, event);
        break;
      case "partition-found":
        components.overlay.forceNeighbor(now, event.contact);
        break;

      // NAT traversal
      case "accused-by":
        components.dialability.onAccused(now, event.accuser);
        break;
      case "dial-test-failed":
        components.relays.start(now, event.witness);
        break;
      case "dial-test-passed":
        this.#nat.onDialTestPassed(now);
        break;
      case "relays-changed":
        this.#nat.onRelaysChanged(now, event);
        break;

      // Failure detection
      case "dial-failed":
        components.healthChecker.onDialFailed(now, event.contact, event.reason);
        break;
      case "heard-accusation":
        components.suspicion.onAccusation(now, event.accusation, event.from);
        break;
      case "accused":
        this.#failure.onAccused(now, event);
        break;
      case "check-needed":
        components.healthChecker.probe(now, event.record.id, { indirect: true });
        break;
      case "peers-silent":
        this.#failure.onPeersSilent(now);
        break;
      case "cleared":
        this.#failure.onCleared(now, event);
        break;
      case "died":
        this.#failure.onDied(now, event);
        break;
      case "returned":
        this.#failure.onReturned(now, event);
        break;
      case "readmitted":
        this.#failure.onReadmitted(now, event);
        break;

      // The member list
      case "renewed":
        this.#directory.onRecordRenewed(now, event);
        break;
      case "changed":
        this.#directory.onMemberChanged(now, event);
        break;
      case "invalidated":
        this.#directory.onInvalidated(now, event);
        break;
      case "differs":
        if (event.set === "directory") this.#directory.markActive(now);
        break;
      case "compared":
        this.#directory.onDigestCompared(now, event);
        break;

      // The topic table
      case "topics-changed":
        components.fanout.onTopicsChanged(now, event.id);
        break;

      // Shared maps
      case "state-known":
        this.#delivery.onMapsSynced(event);
        break;

      // Direct messages
      case "direct":
        if (event.message.batch.topics[0] !== successorQuestion.topic) components.effects.notify(event);
        else components.handover.onAsked(now, event.message.batch.origin);
        break;
      case "fanout-relayed":
        components.fanout.receiver.receiveRelayed(now, event.subject, event.message);
        break;
      default:
        event satisfies never;
    }
  }
}
