/** The simulator as a back end of the checker. The plan determines the whole run. */
import { setImmediate as microtasksDone } from "node:timers/promises";
import type { Peer } from "../../../src/peer/api/peer.ts";
import { type Address, joinAddress } from "../../../src/protocol/core/model/address.ts";
import type { PeerId } from "../../../src/protocol/core/model/identity.ts";
import { type Random, seededRandom } from "../../../src/protocol/core/random.ts";
import type { SeedCore, SeedEvent } from "../../../src/protocol/seed/seed-core.ts";
import { VirtualNetwork } from "../../../src/sim/network.ts";
import { peerIdOf } from "../../../src/sim/test-network.ts";
import type { AnyMessage } from "../../../src/sim/virtual-peer.ts";
import { App } from "./app.ts";
import { clockAheadMsOf } from "./clocks.ts";
import type { Cluster } from "./cluster.ts";
import { withSizeOverride } from "./draw-fleets.ts";
import { History } from "./history.ts";
import type { Application, Command } from "./host.ts";
import { type Library, ownLibrary } from "./library.ts";
import type { Entry } from "./lines.ts";
import { keepsAddress, type Outage, type Plan, type Slot, tuningOf } from "./plan.ts";
import {
  type CheckReport,
  type PeerTally,
  peerChecks,
  runPlan,
  sharedAddressChecks,
  type WorkloadChecks,
} from "./run.ts";
import { advertisedBy, hasSharedAddress } from "./shared-addresses.ts";
import { VirtualHost, type VirtualHostOptions } from "./virtual-host.ts";

const networkName = "checker";
const port = 5_000;

/** The result of a simulated run. */
export interface SimulatedReport extends CheckReport {
  /** A hash of all inputs of all cores. Equal hashes mean equal runs. */
  readonly hash: string;
}

/** Runs a plan of the workload `peers` in the simulator. */
export function simulatePeers(plan: Plan, library: Library = ownLibrary): Promise<SimulatedReport & PeerTally> {
  const cluster = new VirtualCluster(plan, library, (peer, own, slot) => new App(peer, own, slot));
  return runCluster(cluster, hasSharedAddress(plan) ? sharedAddressChecks : peerChecks);
}

/** Like {@link simulatePeers}, but every second process that starts runs the library of the last release. */
export function simulateMixedPeers(plan: Plan, earlier: Library): Promise<SimulatedReport & PeerTally> {
  class MixedCluster extends VirtualCluster {
    override spawn(slot: number, volume: number): void {
      super.spawn(slot, volume, (this.hosts.length + plan.randomSeed) % 2 === 0 ? earlier : ownLibrary);
    }
  }
  const cluster = new MixedCluster(plan, ownLibrary, (peer, own, slot) => new App(peer, own, slot));
  return runCluster(cluster, hasSharedAddress(plan) ? sharedAddressChecks : peerChecks);
}

/** Starts the application of one process, once its peer has joined. */
export type StartApp = (peer: Peer, host: VirtualHost, slot: Slot) => Application;

/** Runs the plan of a cluster, and adds the simulator's hash to the report. */
export async function runCluster<Tally extends object>(
  cluster: VirtualCluster,
  checks: WorkloadChecks<Tally>,
): Promise<SimulatedReport & Tally> {
  const report = await runPlan(cluster, checks);
  return { ...report, hash: cluster.network.traceHash.toString(16).padStart(8, "0") };
}

/** The processes of one plan, on a virtual network. */
export class VirtualCluster implements Cluster {
  readonly history: History;
  readonly network: VirtualNetwork<AnyMessage>;
  readonly hosts: VirtualHost[] = [];
  readonly #library: Library;
  readonly #startApp: StartApp;
  readonly #startedAt: number;
  readonly #ids: Random;
  readonly #identities: readonly PeerId[];
  readonly #seeds: readonly Address[];
  /** The last epoch of each slot that keeps its identity, as in its epoch file. */
  readonly #epochs = new Map<number, number>();
  #running: VirtualHost[] = [];
  #outages: readonly Outage[] = [];
  /** Whether application code may have microtasks pending. */
  #isActive = false;

  constructor(plan: Plan, library: Library, startApp: StartApp) {
    const { randomSeed, latencyMaxMs } = plan;
    const { messageBytes, SeedCore, seedDefaults } = library;
    this.#library = library;
    this.#startApp = startApp;
    this.history = new History(plan);
    this.network = new VirtualNetwork<AnyMessage>({ randomSeed, latencyMs: [1, latencyMaxMs], measure: messageBytes });
    this.network.setBandwidth({ peerBytesPerS: plan.bytesPerS });
    this.#startedAt = this.network.now;
    this.#ids = seededRandom(randomSeed);
    this.#identities = plan.slots.map(() => peerIdOf(this.#ids));
    this.#seeds = Array.from({ length: plan.seeds }, (_none, index) => joinAddress(`10.1.0.${index + 1}`, port)!);
    for (const address of this.#seeds) {
      const self = { contact: { id: peerIdOf(this.#ids), address }, epoch: this.network.now, network: networkName };
      this.network.start<SeedCore, SeedEvent>(
        address,
        (effects, random) => new SeedCore(self, seedDefaults, random, effects),
      );
    }
  }

  get now(): number {
    return this.network.now - this.#startedAt;
  }

  record(peer: number, entry: Entry): void {
    this.history.add({ at: this.now, peer, ...entry });
  }

  spawn(slot: number, volume: number, library: Library = this.#library): void {
    const { plan } = this.history;
    const { keepsIdentity, isBehindNat, maxPauseMs, isForeign, zone } = plan.slots[slot]!;
    const clockAheadMs = clockAheadMsOf(this.history, slot, this.#outages);
    const epoch = Math.max(this.network.now + clockAheadMs, (this.#epochs.get(slot) ?? 0) + 1);
    if (keepsIdentity) this.#epochs.set(slot, epoch);
    const number = this.hosts.length + 1;
    const address = addressOf(slot, keepsAddress(plan, slot) ? port : port + number);
    const advertised = advertisedBy(plan.slots[slot]!, addressOf) ?? address;
    const contact = { id: keepsIdentity ? this.#identities[slot]! : peerIdOf(this.#ids), address: advertised };
    const contacts = Array.from({ length: plan.contacts }, (_none, index) => addressOf(index, port));
    if (isBehindNat) this.network.setUndialable(address, "drop");
    this.record(number, { event: "spawned", slot, release: library.release, volume });
    const host = this.createHost({
      library,
      number,
      slot,
      clockAheadMs,
      ...(advertised !== address && { machine: address }),
      startApp: (peer, own) => this.#startApp(peer, own, plan.slots[slot]!),
      self: {
        contact,
        epoch,
        network: isForeign ? "staging" : networkName,
        tags: library.ownTags({ slot: `${slot}` }, false, maxPauseMs, undefined, zone),
        signatures: library.trustingSignatures,
        testsAddress: true,
      },
      hasPauseOption: maxPauseMs !== undefined,
      config: withSizeOverride(library.peerConfig(tuningOf(plan)), plan),
      makeClassic: library.virtualClassicSide,
      beginning: isForeign
        ? { seeds: [], peers: [] }
        : { seeds: this.#seeds, peers: contacts.filter((other) => other !== address) },
      onActivity: () => {
        this.#isActive = true;
      },
      record: (entry) => this.record(number, entry),
      isRunning: (other) =>
        this.#seeds.includes(other) || this.#running.some(({ virtual }) => virtual.process.address === other),
    });
    this.hosts.push(host);
    this.#running.push(host);
  }

  sendCommand(process: number, command: Command): void {
    this.hosts[process - 1]!.sendCommand(command);
  }

  kill(process: number): void {
    this.hosts[process - 1]!.kill();
  }

  setOutages(outages: readonly Outage[]): void {
    const { network } = this;
    this.#outages = outages;
    const slots = [...this.history.plan.slots.keys()];
    const addressesOf = (...wanted: readonly number[]): Address[] => [
      ...new Set(this.hosts.flatMap(({ slot, virtual }) => (wanted.includes(slot) ? virtual.process.address : []))),
    ];
    const all = [...addressesOf(...slots), ...this.#seeds];
    network.heal();
    network.setBandwidth(undefined, all);
    for (const address of all) network.setIncomingLoss(address, 0);
    for (const [slot, { bytesPerS }] of this.history.plan.slots.entries()) {
      if (bytesPerS === undefined) continue;
      network.setBandwidth({ peerBytesPerS: bytesPerS }, addressesOf(slot));
      for (const address of addressesOf(slot)) network.setIncomingBandwidth(address, bytesPerS);
    }
    for (const host of this.#running) {
      host.isStopped = outages.some((one) => one.slot === host.slot && (one.do === "freeze" || one.do === "suspend"));
      host.clockAheadMs = clockAheadMsOf(this.history, host.slot, outages);
    }
    for (const outage of outages) {
      const others = "others" in outage ? addressesOf(...outage.others) : outage.do === "suspend" ? all : [];
      for (const address of addressesOf(outage.slot)) {
        if (outage.do === "reset") network.resetLinks(address);
        if (outage.do === "loss") network.setIncomingLoss(address, outage.rate);
        if (outage.do === "bandwidth") network.setBandwidth({ peerBytesPerS: outage.bytesPerS }, [address]);
        for (const other of others) {
          network.cut(other, address);
          if (outage.do !== "cut") network.cut(address, other);
        }
      }
    }
  }

  /** @param isDone - asked after each turn of the processes, and ends the wait early */
  async advance(forMs: number, isDone?: () => boolean): Promise<void> {
    const { network } = this;
    const end = network.now + forMs;
    try {
      if (this.#isActive) await this.#runMicrotasks();
      for (;;) {
        this.#sync();
        // A process that has thawed reads its sockets first.
        network.run(0);
        if (this.#isActive) await this.#runMicrotasks();
        for (const host of this.#running) host.turn();
        if (this.#isActive) await this.#runMicrotasks();
        this.#sync();
        for (const host of this.#running) host.endTurn();
        if (network.now >= end) return;
        if (isDone !== undefined) {
          if (isDone()) return;
          // Reading a peer's state counts as activity, and time does not pass while there is any.
          this.#isActive = false;
        }
        const dueAt = this.#running.reduce((earliest, host) => Math.min(earliest, host.dueAt), end);
        network.runUntil(() => this.#isActive, Math.max(1, dueAt - network.now));
        if (this.#isActive) await this.#runMicrotasks();
      }
    } catch (error) {
      this.record(0, { event: "failure", text: `a core has thrown: ${(error as Error).stack}` });
    }
  }

  /** Starts a process. A subclass may change its options. */
  protected createHost(options: VirtualHostOptions): VirtualHost {
    return new VirtualHost(this.network, options);
  }

  async #runMicrotasks(): Promise<void> {
    await microtasksDone();
    this.#isActive = false;
  }

  #sync(): void {
    for (const host of this.#running) host.sync();
    if (this.#running.some(({ hasExited }) => hasExited))
      this.#running = this.#running.filter(({ hasExited }) => !hasExited);
  }
}

/** An address of a slot's machine. Default: the one that others are given. */
export function addressOf(slot: number, ownPort: number = port): Address {
  return joinAddress(`10.0.${(slot + 1) >> 8}.${(slot + 1) & 255}`, ownPort)!;
}
