/** The simulator's back end for processes with data directories. */

import { Directory } from "../../../src/durable/engine/directory.ts";
import { processName } from "../../../src/peer/api/data-directory.ts";
import { type ExtensionHooks, extensionKey } from "../../../src/peer/api/extension.ts";
import type { Peer } from "../../../src/peer/api/peer.ts";
import { type Address, joinAddress, splitAddress } from "../../../src/protocol/core/model/address.ts";
import {
  defaultMaxPauseMs,
  VirtualDirectory,
  type VirtualDirectoryUser,
} from "../../../src/sim/data-directory/virtual-directory.ts";
import { VirtualVolume } from "../../../src/sim/data-directory/virtual-volume.ts";
import { Dice } from "../common/dice.ts";
import { ownLibrary } from "../common/library.ts";
import type { Outage } from "../common/plan.ts";
import { type StartApp, VirtualCluster } from "../common/virtual-cluster.ts";
import { VirtualHost, type VirtualHostOptions } from "../common/virtual-host.ts";
import { type DirectoryPlan, directoryOf } from "./plan.ts";

/** Before a deployment grows, its processes are given no port, and listen on one above this. */
export const ephemeralPortMin = 40_000;

/** The extension hooks through which queues use a peer. */
export const hooksOf = (peer: Peer): ExtensionHooks => Reflect.get(peer, extensionKey);

/** Each process starts as `createPeer` starts one with `dataDir`. A partition or a disk fault strikes a whole machine. */
export class DirectoryCluster extends VirtualCluster {
  readonly volumes: readonly VirtualVolume[];
  readonly #plan: DirectoryPlan;
  /** Each process's view of its directory, by the number of the process. */
  readonly #directories = new Map<number, VirtualDirectory>();
  readonly #addressesBySecret = { generated: new Set<Address>(), given: new Set<Address>() };
  /** The faults that take effect only at their start, and have done so. */
  readonly #applied = new Set<Outage>();
  readonly #latencies: Dice;

  constructor(plan: DirectoryPlan, startApp: StartApp) {
    super(plan, ownLibrary, startApp);
    this.#plan = plan;
    this.#latencies = new Dice(plan.randomSeed);
    this.volumes = plan.directories.map((syncMs, index) => new VirtualVolume(`/data${index}`, syncMs));
  }

  override kill(process: number): void {
    super.kill(process);
    this.#directories.get(process)!.kill();
  }

  override setOutages(outages: readonly Outage[]): void {
    const { slots } = this.#plan;
    const volumeOf = (slot: number): VirtualVolume => this.volumes[directoryOf(slots[slot]!)]!;
    const machineOf = (slot: number): number[] => [...slots.keys()].filter((one) => volumeOf(one) === volumeOf(slot));
    super.setOutages(
      outages.flatMap((outage): Outage[] => {
        if (!("others" in outage)) return outage.do === "full-disk" ? [] : [outage];
        const others = outage.others.flatMap(machineOf).filter((other) => volumeOf(other) !== volumeOf(outage.slot));
        return machineOf(outage.slot).map((slot) => ({ ...outage, slot, others }));
      }),
    );
    for (const volume of this.volumes)
      volume.isFull = outages.some((one) => one.do === "full-disk" && volumeOf(one.slot) === volume);
    for (const outage of outages.filter((one) => !this.#applied.has(one))) {
      this.#applied.add(outage);
      if (outage.do === "delete") volumeOf(outage.slot).delete();
      if (outage.do !== "reset-pipes") continue;
      for (const { slot, number } of this.hosts) if (slot === outage.slot) this.#directories.get(number)!.resetPipes();
    }
    for (const one of this.#addressesBySecret.generated) {
      for (const other of this.#addressesBySecret.given) {
        this.network.cut(one, other);
        this.network.cut(other, one);
      }
    }
  }

  protected override createHost(options: VirtualHostOptions): VirtualHost {
    const { number, slot, library } = options;
    const { growth, slots, pipeLatencyMaxMs = 1 } = this.#plan;
    const { maxPauseMs = defaultMaxPauseMs } = slots[slot]!;
    const volume = this.volumes[directoryOf(slots[slot]!)]!;
    const isBeforeGrowth = this.now < (growth?.atMs ?? 0);
    const secret = isBeforeGrowth && growth!.changesSecret ? "generated" : "given";
    const { id, address: given } = options.self.contact;
    const address = isBeforeGrowth ? joinAddress(splitAddress(given).ip, ephemeralPortMin + number)! : given;
    const contact = { id, address };
    const name = processName({ id, epoch: options.self.epoch });
    const user: VirtualDirectoryUser = {
      sleep: (forMs) => host.sleep(forMs),
      systemCall: (takesMs) => host.sleep(takesMs),
      transit: () => host.sleep(this.#latencies.between(0, pipeLatencyMaxMs)),
      record: (event) => options.record({ event: "disk", ...event }),
      get process() {
        return host.virtual.process;
      },
    };
    const dataDirectory = new VirtualDirectory(
      volume,
      name,
      { contact, maxPauseMs, secret, startedAt: options.self.epoch },
      user,
    );
    const host: VirtualHost = new VirtualHost(this.network, {
      ...options,
      dataDirectory,
      self: { ...options.self, contact, tags: library.ownTags({}, false, maxPauseMs) },
      beginning: { seeds: [], peers: isBeforeGrowth ? [] : options.beginning.peers, contacts: dataDirectory.enter() },
      startApp(peer, own) {
        options.onActivity();
        Directory.start(peer, hooksOf(peer));
        return options.startApp(peer, own);
      },
    });
    hooksOf(host.virtual.peer).schedule.whenEnded(() => dataDirectory.close());
    void dataDirectory.watch();
    this.#directories.set(number, dataDirectory);
    this.#addressesBySecret[secret].add(address);
    return host;
  }
}
