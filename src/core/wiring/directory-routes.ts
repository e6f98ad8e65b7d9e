import { plantFirstTree } from "../plumtree/first-tree.js";
import type { Components, EventOf } from "./components.js";
import type { NatRoutes } from "./nat-routes.js";
import type { NeighborRoutes } from "./neighbor-routes.js";

type Targets = Pick<
  Components,
  | "checker"
  | "comparison"
  | "directory"
  | "effects"
  | "fanout"
  | "flapDamping"
  | "isDirectoryKnown"
  | "joinStatus"
  | "overlay"
  | "plumtree"
  | "self"
  | "sessions"
  | "state"
  | "states"
  | "stillness"
  | "suspicion"
  | "timing"
  | "topics"
  | "watermarks"
>;

/** Routes changes of the directory to the components that keep state per member. */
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
    const { watermarks, suspicion, timing, directory, joinStatus, fanout, flapDamping } = this.#components;
    const { state, sessions, topics } = this.#components;
    watermarks.absence.heardOf(event.record.id, event.record.epoch);
    suspicion.renewed(now, event.record, event.hasRestarted);
    if (event.hasRestarted) {
      timing.delays.joined(now, event.record.id, directory.table.present, now - joinStatus.startedAt);
      timing.delays.started(now, event.record.epoch);
      fanout.moved(now);
      flapDamping.restarted(event.record.id);
      if (this.#components.isDirectoryKnown) fanout.subscriptionTimes.appeared(now, event.record.id);
    }
    state.moved(now, event.record.id);
    this.#nat.onRecordRenewed(now, event);
    sessions.resume(now, event.record);
    // A peer that reappears after the directory was invalidated causes no `changed` event, so tell the topics here.
    if (event.before === undefined) topics.memberChanged(now, event.record.id);
    topics.checkNeighbors(now);
  }

  onMemberChanged(now: number, event: EventOf<"changed">): void {
    const { overlay, fanout, state, topics, sessions, self, effects, states, joinStatus } = this.#components;
    this.markActive(now);
    overlay.memberChanged(now, event.change, event.record);
    fanout.moved(now);
    if (event.change === "join") plantFirstTree(now, this.#components);
    state.moved(now, event.record.id);
    topics.memberChanged(now, event.record.id);
    this.#nat.onMemberChanged(event);
    if (event.change === "dead") sessions.ended(now, event.record, "dead");
    else if (event.change === "leave") sessions.ended(now, event.record, "left");
    if (event.record.id !== self.contact.id) {
      effects.notify({ type: event.change, peer: states.stateOf(event.record) });
      joinStatus.onMemberSeen(event.record);
    }
    if (event.change === "alive") fanout.subscriptionTimes.appeared(now, event.record.id);
    else if (event.change === "dead" || event.change === "leave") {
      fanout.subscriptionTimes.ended(event.record.id);
      this.#neighbors.checkLastMember(now);
    }
  }

  onInvalidated(now: number): void {
    const { suspicion, topics, fanout } = this.#components;
    suspicion.clear();
    topics.distrusted(now);
    fanout.moved(now);
  }

  onDigestCompared(now: number, event: EventOf<"compared">): void {
    const { directory, comparison, checker } = this.#components;
    const { record, theirs } = event;
    directory.compared(now, record, theirs, comparison.isOfNeighbor(theirs, directory.table.changedAt));
    if (directory.partitions.isLikely) checker.hurry(now, 1);
  }

  /** The directory has changed or differs from another peer's, so maintenance returns from its idle rate. */
  markActive(now: number): void {
    const { comparison, stillness, checker } = this.#components;
    comparison.markActive(now);
    if (stillness.markActive(now)) checker.stirred(now);
  }
}
