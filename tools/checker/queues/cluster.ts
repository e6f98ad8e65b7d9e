/** The simulator's back end for processes that store a queue in a file. */
import type { Peer } from "../../../src/api/peer.js";
import type { DiskFaults } from "../common/cluster.js";
import type { Application } from "../common/host.js";
import type { Library } from "../common/library.js";
import type { Outage, Plan, Slot } from "../common/plan.js";
import { VirtualCluster } from "../common/virtual-cluster.js";
import type { VirtualHost, VirtualHostOptions } from "../common/virtual-host.js";
import { diskFaultsOf } from "./disk.js";
import { VirtualDisk } from "./virtual-disk.js";

/** Starts the application of one process, on the volume that it mounts. `nowMs` counts from the start of the history. */
export type StartQueueApp = (
  peer: Peer,
  host: VirtualHost,
  slot: Slot,
  disk: VirtualDisk,
  nowMs: number,
) => Application;

/** Each slot has a volume with the same number, which holds one file. */
export class QueueCluster extends VirtualCluster {
  readonly diskFaults: DiskFaults = diskFaultsOf((volume) => this.#disks[volume]!);
  readonly #disks: readonly VirtualDisk[];

  constructor(plan: Plan, library: Library, startApp: StartQueueApp) {
    super(plan, library, (peer, host, slot) => {
      const { volume } = this.history.processes[host.number - 1]!.spawned;
      return startApp(peer, host, slot, this.#disks[volume!]!, this.now);
    });
    this.#disks = plan.slots.map(({ syncMs = 1 }) => new VirtualDisk(syncMs));
  }

  override setOutages(outages: readonly Outage[]): void {
    for (const [slot, disk] of this.#disks.entries())
      disk.isFull = outages.some((one) => one.slot === slot && one.do === "full-disk");
    super.setOutages(outages);
  }

  protected override createHost(options: VirtualHostOptions): VirtualHost {
    return super.createHost({
      ...options,
      startApp(peer, host) {
        // Opening a queue starts microtasks, which must run before virtual time passes.
        options.onActivity();
        return options.startApp(peer, host);
      },
    });
  }
}
