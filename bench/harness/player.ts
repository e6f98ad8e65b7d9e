/** Lets a running system take turns under a load. */
import { machineMs } from "../clock.ts";
import type { Group } from "./group.ts";
import type { AssignedRole } from "./loads.ts";
import { expectedDeliveries, lastDeliveryAt, type Measured, measuredOf, type Report } from "./measured.ts";

/** CPU is counted this long after the last call, to include deliveries and acknowledgements. */
const tailMs = 50;

/** A system that stays connected between its turns. */
export class Player {
  readonly group: Group;
  readonly #progress: (line: string) => void;
  /** How many messages each member has sent in all turns. */
  #sequences: readonly number[];

  constructor(group: Group, progress: (line: string) => void) {
    this.group = group;
    this.#progress = progress;
    this.#sequences = group.plan.topology.reads.map(() => 0);
  }

  /** Runs a load, and waits for its deliveries. The same seed gives every system the same calls at the same times. */
  async turn(roles: readonly AssignedRole[], turnMs: number, randomSeed: number): Promise<Measured> {
    const { group } = this;
    const isIdle = roles.every(({ pace }) => pace === undefined);
    const { length: workers } = await group.orderAll("plan", {
      roles,
      firstSequences: this.#sequences,
      turnMs,
      randomSeed,
    });
    const before = group.usage();
    const from = machineMs();
    if (!isIdle) group.run(from + turnMs);
    await group.pause(isIdle ? turnMs : turnMs + tailMs);
    const afterTail = group.usage();

    const sent = await group.orderAll<number>("sent");
    this.#sequences = this.#sequences.map((sequence, place) => sequence + sent[place]!);
    await group.orderAll("drain", expectedDeliveries(roles, sent));
    const afterDrain = group.usage();
    const reports = await group.orderAll<Report>("report");
    for (const why of new Set(reports.flatMap(({ rejection }) => rejection ?? []))) {
      this.#progress(`${group.plan.name} rejected a call: ${why}`);
    }

    // A system that has fallen behind pays for its backlog, in time and in CPU.
    const elapsedMs = Math.max(turnMs, lastDeliveryAt(reports) - from);
    const after = elapsedMs > turnMs + tailMs ? afterDrain : afterTail;
    return measuredOf({ roles, reports, elapsedMs, workers, before, after });
  }
}
