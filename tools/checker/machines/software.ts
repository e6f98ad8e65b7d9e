/** What the machines run. The operations and faults of this folder work on any application that uses one queue. */

import type { LocalQueue, Queue } from "../../../src/durable/queue/types.ts";
import type { Peer } from "../../../src/peer/api/peer.ts";
import type { Dice } from "../common/dice.ts";
import type { Application } from "../common/host.ts";
import type { VirtualHost } from "../common/virtual-host.ts";
import { QueueApp } from "../queues/app.ts";
import type { MachineLibrary } from "./library.ts";
import { JobLoad, type Load } from "./load.ts";
import type { Machine, MachineKind } from "./machine.ts";

/** The code and the environment with which a process starts. */
export interface Launch {
  readonly library: MachineLibrary;
  readonly peers: readonly Machine[];
  /** Whether it listens on a port that no other machine knows. */
  readonly lacksPort?: boolean;
  /** A script has no worker, and passes `copies: 1`. */
  readonly isScript?: boolean;
}

/** One start of a process, whose peer has joined. */
export interface Start extends Launch {
  readonly peer: Peer;
  readonly host: VirtualHost;
  readonly kind: MachineKind;
  /** The application calls this once its queue is open. */
  opened(queue: Queue): void;
}

/** An application, and the calls that it makes. */
export interface Software {
  start(start: Start): Application;
  /** What a peer knows of the queue. It must send nothing. */
  localOf(peer: Peer, library: MachineLibrary): LocalQueue | undefined;
  loadOf(dice: Dice): Load;
}

/** The name and the interval of a schedule that the application declares at each start. */
export const weekly = { name: "weekly", everyMs: 7 * 86_400_000 } as const;

/** The application of the workload `queues`, with a data directory and without options. */
export const jobSoftware: Software = {
  start({ peer, host, kind, library, isScript, opened }) {
    peer.on("queue-trouble", ({ message }) => host.record({ event: "storage", text: message, unsaved: [] }));
    peer.on("attempt-failed", () => {});
    const open = async (_peer: Peer, name: string) => {
      const options = isScript ? { copies: 1 } : kind === "dedicated" ? { store: true } : {};
      const queue = await library.openQueue(peer, name, options);
      opened(queue);
      // This times out on a machine that has no majority.
      queue.schedule(weekly.name, "", { everyMs: weekly.everyMs, waitMs: 10_000 }).catch(() => {});
      return queue;
    };
    const slot = { concurrency: isScript || kind === "dedicated" ? 0 : 2, isBystander: kind === "neighbor" };
    return new QueueApp(peer, host, slot, {}, { ...library, openQueue: open });
  },
  localOf: (peer, library) => library.localQueues(peer).find(({ name }) => name === "jobs"),
  loadOf: (dice) => new JobLoad(dice),
};
