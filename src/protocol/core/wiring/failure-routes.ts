import { diedUnresponsive } from "../failure/flap-damping.ts";
import type { Components, EventOf } from "./components.ts";

type Targets = Pick<
  Components,
  | "healthChecker"
  | "classic"
  | "antiEntropy"
  | "config"
  | "directory"
  | "flapDamping"
  | "keepalive"
  | "neighbors"
  | "overlay"
  | "publisher"
  | "registration"
  | "self"
  | "suspicion"
>;

/** Routes the steps of failure detection, from a missed probe to a death or a readmission. */
export class FailureRoutes {
  readonly #components: Targets;

  constructor(components: Targets) {
    this.#components = components;
  }

  onProbeMissed(now: number, event: EventOf<"probe-missed">): void {
    const { flapDamping, keepalive, suspicion, healthChecker, overlay } = this.#components;
    flapDamping.onProbeMissed(now, event.neighbor);
    if (keepalive.mayBeIsolated) suspicion.scheduleSeedProbe(now);
    healthChecker.check(now, event.neighbor.contact.id);
    overlay.checkNeighbors(now);
  }

  onAccused(now: number, event: EventOf<"accused">): void {
    const { directory, neighbors, publisher, keepalive, config } = this.#components;
    directory.onAccused(now, event);
    if (neighbors.length === 0) publisher.onCapacity(now);
    if (event.from !== undefined) keepalive.onAccused(now, event.record.id, config.directory.checkTimeoutMs);
  }

  /** For a peer without neighbors, a suspect that answers again is the first sign that an outage is over. */
  onCleared(now: number, { record }: EventOf<"cleared">): void {
    const { directory, neighbors, overlay } = this.#components;
    directory.table.clear(now, record);
    if (neighbors.length === 0) overlay.onPathRestored(now, record);
  }

  onPeersSilent(now: number): void {
    const { keepalive, suspicion, registration } = this.#components;
    // Silence alone is not enough: with a long `probeIntervalMs`, healthy neighbors are silent too.
    if (!keepalive.mayBeIsolated) return;
    suspicion.connectivity.onSeedProbeSent(now);
    registration.probe(now);
  }

  /** The table is updated first, because flap damping reads the accusations from it. */
  onDied(now: number, { record, accusations }: EventOf<"died">): void {
    const { directory, flapDamping, self, classic, healthChecker, neighbors, keepalive, suspicion } = this.#components;
    const { id } = record;
    directory.table.markDead(now, record, accusations);
    flapDamping.onDied(now, id, diedUnresponsive(directory.table, record));
    // Only peers that noticed the death themselves report it to the seeds.
    if (accusations.some(({ accuser }) => accuser === self.contact.id)) {
      classic.reportDeath(now, record.address);
      healthChecker.speedUpSweep(now);
    }
    const neighbor = neighbors.find(({ contact }) => contact.id === id);
    if (neighbor !== undefined && keepalive.isUnresponsive(now, neighbor))
      suspicion.accuse(now, record, "unresponsive");
  }

  onReturned(now: number, event: EventOf<"returned">): void {
    const { flapDamping, directory } = this.#components;
    flapDamping.onReturned(now, event.neighbor, event.record, diedUnresponsive(directory.table, event.record));
  }

  onReadmitted(now: number, event: EventOf<"readmitted">): void {
    const { directory, antiEntropy } = this.#components;
    directory.accept(now, event.record, event.neighbor);
    // While this neighbor counted as dead, its records that revive other peers were ignored. Fetch them again.
    antiEntropy.compare(event.neighbor);
  }
}
