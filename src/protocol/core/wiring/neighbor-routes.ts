import type { DropReason } from "../membership/overlay-context.ts";
import type { Neighbor } from "../model/identity.ts";
import { setNames } from "../model/message.ts";
import type { Components, EventOf } from "./components.ts";
import type { NatRoutes } from "./nat-routes.ts";

type Targets = Pick<
  Components,
  | "catchUp"
  | "healthChecker"
  | "classic"
  | "antiEntropy"
  | "dialability"
  | "directory"
  | "effects"
  | "fanout"
  | "directoryBootstrap"
  | "finalSync"
  | "flapDamping"
  | "gaps"
  | "isDirectoryKnown"
  | "joinStatus"
  | "keepalive"
  | "links"
  | "neighbors"
  | "overlay"
  | "plumtree"
  | "publisher"
  | "registration"
  | "relays"
  | "repairSender"
  | "self"
  | "maps"
  | "suspicion"
  | "topics"
  | "watermarks"
>;

/** Routes changes of the neighbors to the components that keep state per neighbor. */
export class NeighborRoutes {
  readonly #components: Targets;
  readonly #nat: NatRoutes;

  constructor(components: Targets, nat: NatRoutes) {
    this.#components = components;
    this.#nat = nat;
  }

  /**
   * The order of these calls is the order of the first frames on the link. The request for the member list must precede
   * the first probe, because the ack of that probe marks the end of the reply.
   */
  onUp(now: number, neighbor: Neighbor): void {
    const { neighbors, joinStatus, directoryBootstrap, topics, keepalive, plumtree, fanout } = this.#components;
    const { repairSender, watermarks, effects, publisher, directory, maps, gaps } = this.#components;
    const { self, antiEntropy, catchUp, finalSync, classic, dialability, relays } = this.#components;
    neighbors.splice(neighbor.slot, 0, neighbor);
    joinStatus.onNeighborUp();
    directoryBootstrap?.neighborUp(now, neighbor);
    topics.neighborUp(neighbor, !this.#components.isDirectoryKnown);
    keepalive.neighborUp(now, neighbor);
    plumtree.neighborUp(neighbor);
    fanout.onMembersChanged(now, neighbor.contact.id);
    repairSender.neighborUp(neighbor);
    watermarks.neighborUp(now, neighbor);
    effects.notify({ type: "link", neighbor: keepalive.stateOf(neighbor) });
    publisher.neighborUp(now);
    directory.neighborUp(now, neighbor);
    maps.neighborUp(now, neighbor);
    const goesFirst = gaps.isSkippingBacklog || !maps.isKnown || self.contact.id < neighbor.contact.id;
    // A neighbor that is listed as dead can't revive other peers, so the member lists are compared at its readmission.
    const isBack = directory.isListedAsDead(neighbor.contact.id, neighbor.epoch);
    const sets = setNames.filter((set) => set !== "directory" || !isBack);
    antiEntropy.neighborUp(now, neighbor, goesFirst, sets);
    catchUp.neighborUp(now, neighbor);
    finalSync.neighborUp(now, neighbor);
    classic.becameNative(now, neighbor.contact.address);
    dialability.neighborUp(now, neighbor);
    relays.neighborUp(now, neighbor);
  }

  /** `neighborDown` may erase the neighbor's state in keepalive and the member list, so that state is read first. */
  onDown(now: number, { neighbor, how, reason }: EventOf<"neighbor-down">): void {
    const { neighbors, keepalive, directoryBootstrap, plumtree, fanout, repairSender, watermarks } = this.#components;
    const { antiEntropy, catchUp, topics, maps, effects, publisher, directory } = this.#components;
    const { suspicion, healthChecker, registration, overlay } = this.#components;
    neighbors.splice(neighbors.indexOf(neighbor), 1);
    const lastState = keepalive.stateOf(neighbor);
    const isSilent = reason === "silent" || keepalive.hasLostTouch(now, neighbor);
    const wasActive = how === "closed" || keepalive.isUnresponsive(now, neighbor);
    directoryBootstrap?.neighborDown(neighbor);
    keepalive.neighborDown(now, neighbor);
    plumtree.neighborDown(now, neighbor);
    fanout.onMembersChanged(now, neighbor.contact.id);
    repairSender.neighborDown(neighbor);
    watermarks.neighborDown(now, neighbor, isSilent);
    antiEntropy.neighborDown(neighbor);
    catchUp.neighborDown(neighbor);
    topics.neighborDown(now, neighbor);
    maps.neighborDown(now, neighbor);
    effects.notify({ type: "unlink", neighbor: lastState, reason });
    publisher.neighborDown(now, neighbor);
    const record = directory.table.get(neighbor.contact.id);
    directory.neighborDown(now, neighbor, how === "parted");
    if (reason === "unresponsive" && record !== undefined) suspicion.accuse(now, record, "unresponsive");
    else if (how !== "parted") healthChecker.check(now, neighbor.contact.id, wasActive);
    if (how !== "parted" && keepalive.mayBeIsolated) suspicion.scheduleSeedProbe(now);
    if (neighbors.length === 0) registration.onLastNeighborLost(now);
    overlay.checkNeighbors(now);
    this.#nat.connectToRelayIfAlone(now);
    if (record?.epoch === neighbor.epoch) this.checkLastMember(now);
  }

  /** A neighbor has answered a probe, and so has received everything that was sent before it. */
  onAck(now: number, { neighbor, isInTime, askedAt }: EventOf<"acked">): void {
    const { directoryBootstrap, watermarks, repairSender, flapDamping } = this.#components;
    directoryBootstrap?.onAck(now, neighbor);
    watermarks.confirmed(now, neighbor, askedAt);
    repairSender.confirmed(now, neighbor, askedAt);
    flapDamping.onAck(now, neighbor, isInTime);
  }

  /** Drops a neighbor. Its connection is looked up first, because the overlay closes the link. */
  drop(now: number, neighbor: Neighbor, reason: DropReason): void {
    const { links, overlay } = this.#components;
    const connection = links.connectionOf(neighbor.link);
    if (reason === "silent") links.giveUp(connection);
    overlay.drop(now, neighbor, reason);
    if (reason !== "slow" && reason !== "silent") links.cut(connection);
  }

  /**
   * Ends all waits for another peer if none is left. The neighbor search would find that out much later, because dials
   * to deleted machines only time out.
   */
  checkLastMember(now: number): void {
    const { topics, directory, overlay, publisher, maps } = this.#components;
    if (!directory.isLastMember || overlay.neighbors.length > 0 || !topics.knowsPeers) return;
    publisher.lastPeerEnded(now);
    maps.flushes.onLastPeerEnded();
    overlay.becomeAlone(now);
  }
}
