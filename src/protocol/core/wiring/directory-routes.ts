import { plantFirstTree } from "../plumtree/first-tree.ts";
import type { Components, EventOf } from "./components.ts";
import type { NatRoutes } from "./nat-routes.ts";
import type { NeighborRoutes } from "./neighbor-routes.ts";

type Targets = Pick<
  Components,
  | "healthChecker"
  | "antiEntropy"
  | "directory"
  | "duplicateAddresses"
  | "effects"
  | "fanout"
  | "flapDamping"
  | "isDirectoryKnown"
  | "joinStatus"
  | "overlay"
  | "plumtree"
  | "self"
  | "sessions"
  | "maps"
  | "peerStates"
  | "idleDetector"
  | "suspicion"
  | "timing"
  | "topics"
  | "watermarks"
>;

/** Routes changes of the member list to the components that keep state per member. */
export class DirectoryRoutes {
  readonly #components: Targets;
  readonly #nat: NatRoutes;
  readonly #neighbors: NeighborRoutes;

  constructor(components: Targets, nat: NatRoutes, neighbors: NeighborRoutes) {
    this.#components = components;
    this.#nat = nat;
    this.#neighbors = neighbors;
  }

  onRecordRenewed(now: number, event: EventOf<"renewed">): void {
    const { record, hasRestarted, isBack } = event;
    const { watermarks, suspicion, timing, directory, joinStatus, fanout, flapDamping } = this.#components;
    const { maps, sessions, topics } = this.#components;
    watermarks.absence.heardOf(record.id, record.epoch);
    suspicion.onRecordRenewed(now, record, hasRestarted);
    if (isBack) suspicion.onReturned(now, record.id);
    if (hasRestarted) {
      timing.delays.joined(now, record.id, directory.table.present, now - joinStatus.startedAt);
      timing.delays.started(now, record.epoch);
      fanout.onMembersChanged(now, record.id);
      flapDamping.onRestarted(record.id);
      if (this.#components.isDirectoryKnown) fanout.subscriptionTimes.appeared(now, record.id);
    }
    maps.onMemberChanged(now, record.id);
    this.#nat.onRecordRenewed(now, event);
    sessions.resume(now, record);
    // A peer that reappears after the member list was invalidated causes no `changed` event, so tell the topics here.
    if (event.before === undefined) topics.memberChanged(now, record.id);
    this.#components.duplicateAddresses.onRecord(now, record);
  }

  onMemberChanged(now: number, event: EventOf<"changed">): void {
    const { record, change } = event;
    const { overlay, fanout, maps, topics, sessions, self, effects, peerStates, joinStatus } = this.#components;
    this.markActive(now);
    overlay.onMemberChanged(now, change, record);
    fanout.onMembersChanged(now, record.id);
    if (change === "join") plantFirstTree(now, this.#components);
    maps.onMemberChanged(now, record.id);
    topics.memberChanged(now, record.id);
    this.#nat.onMemberChanged(event);
    if (change === "dead") sessions.onPeerEnded(now, record, "dead");
    else if (change === "leave") sessions.onPeerEnded(now, record, "left");
    if (record.id !== self.contact.id) {
      effects.notify({ type: change, peer: peerStates.stateOf(record) });
      joinStatus.onMemberSeen(record);
    }
    if (change === "alive") fanout.subscriptionTimes.appeared(now, record.id);
    else if (change === "dead" || change === "leave") {
      fanout.subscriptionTimes.ended(record.id);
      this.#neighbors.checkLastMember(now);
    }
  }

  onInvalidated(now: number, { ids }: EventOf<"invalidated">): void {
    const { suspicion, topics, fanout, antiEntropy } = this.#components;
    suspicion.clear();
    antiEntropy.fetch("directory", ids);
    topics.onDirectoryInvalidated(now);
    fanout.onMembersChanged(now);
  }

  onDigestCompared(now: number, event: EventOf<"compared">): void {
    const { directory, antiEntropy, healthChecker } = this.#components;
    const { record, theirs } = event;
    directory.onDigestCompared(now, record, theirs, antiEntropy.isOfNeighbor(theirs, directory.table.changedAt));
    if (directory.partitions.isLikely) healthChecker.speedUpSweep(now, 1);
  }

  /** The member list has changed or differs from another peer's, so maintenance returns from its idle rate. */
  markActive(now: number): void {
    const { antiEntropy, idleDetector, healthChecker } = this.#components;
    antiEntropy.markActive(now);
    if (idleDetector.markActive(now)) healthChecker.rescheduleSweep(now);
  }
}
