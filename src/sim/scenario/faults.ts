/**
 * Injects the faults of a scenario, ends those with a duration, and tracks since when the network has been fault-free.
 */
import type { Address } from "../../protocol/core/model/address.ts";
import type { VirtualNetwork } from "../network.ts";
import type { Machine } from "../processors/machine.ts";
import type { AnyMessage } from "../virtual-peer.ts";
import { latencyDraw } from "./latency.ts";
import { Overrides } from "./overrides.ts";
import type { Population, State } from "./population.ts";
import type { Bandwidth, Fault, LatencyModel, Scenario, Who } from "./scenario.ts";
import type { SimulatedPeer } from "./simulated-peer.ts";

/** From this loss rate on, a peer may seem unresponsive to the others. */
const unresponsiveLossRate = 0.2;
/** At or below this bandwidth, a link is slow: replies wait for seconds behind other data. */
const narrowBytesPerS = 100_000;
/** Up to this loss rate, the network counts as fault-free. */
const calmLossRate = 0.1;

/** Parts of the run that faults need. */
export interface FaultsWorld {
  readonly scenario: Scenario;
  readonly network: VirtualNetwork<AnyMessage>;
  readonly population: Population;
  /** Virtual milliseconds since the start of the run. */
  readonly at: number;
  /** A random number from 0 to `limit - 1`. */
  below(limit: number): number;
  publish(peer: SimulatedPeer, bytes: number): void;
  /** @param chosen - the affected peers. Empty for faults of the whole network */
  trace(fault: Fault, chosen: ChosenNumbers): void;
}

/** Numbers of the affected peers. */
export interface ChosenNumbers {
  readonly peers?: readonly number[];
  /** For faults in one direction: the peers at the other end. */
  readonly toPeers?: readonly number[];
}

/** The affected peers. Undefined for faults of the whole network. */
interface Chosen {
  readonly peers: readonly SimulatedPeer[] | undefined;
  /** For faults in one direction: the peers at the other end. */
  readonly to: readonly SimulatedPeer[] | undefined;
}

/** The state that a peer must have to be drawn for each kind of fault. For example, a frozen peer can't leave. */
const statesNeeded: Partial<Record<Fault["do"], State>> = {
  freeze: "awake",
  suspend: "awake",
  slow: "awake",
  jump: "awake",
  redial: "awake",
  leave: "awake",
  publish: "awake",
  tag: "awake",
  corrupt: "honest",
};

/** Carries out the faults of one run, and ends each at its time. */
export class Faults {
  readonly #world: FaultsWorld;
  /** When and how each active fault ends. */
  #ends: { readonly at: number; readonly end: () => void }[] = [];
  /** Number of current faults of the whole network, or of paths in it. */
  #activeFaults = 0;
  readonly #latencies: Overrides<LatencyModel>;
  readonly #losses: Overrides<number>;
  /** The additional packet loss, by receiver. */
  readonly #incomingLosses = new Map<Address, Overrides<number>>();
  /** The upload limits, by sender. The key `undefined` holds the default for peers without limits of their own. */
  readonly #bandwidths = new Map<Address | undefined, Overrides<Bandwidth | undefined>>();
  readonly #costs = new Map<SimulatedPeer, Overrides<number>>();
  readonly #programs = new Map<Machine, Overrides<number>>();
  /** One side of the partition. Empty without a partition. */
  readonly #parts: Overrides<readonly SimulatedPeer[]>;
  #isCut = false;
  /** When the last fault ended, in milliseconds since 1970. */
  #disturbedAt: number;

  constructor(world: FaultsWorld) {
    this.#world = world;
    this.#disturbedAt = world.network.now;
    const { network, scenario } = world;
    const { latency, lossRate, bandwidth } = scenario.network;
    this.#latencies = new Overrides(latency, (model) => network.setLatencyDraw(latencyDraw(model)));
    this.#losses = new Overrides(lossRate, (rate) => network.setLoss(rate));
    this.#parts = new Overrides<readonly SimulatedPeer[]>([], (part) => network.partition([addressesOf(part)]));
    network.setLatencyDraw(latencyDraw(latency));
    if (bandwidth !== undefined) network.setBandwidth(bandwidth);
  }

  /** Whether there is a partition or a cut. */
  get #isSplit(): boolean {
    return this.#isCut || this.#parts.current.length > 0;
  }

  /**
   * When the network's last fault ended, in milliseconds since 1970. While a fault is active, this is the current time.
   */
  get calmSince(): number {
    const { network, scenario } = this.#world;
    if (this.#isSplit || this.#activeFaults > 0 || scenario.network.lossRate > calmLossRate) return network.now;
    return Math.max(this.#disturbedAt, network.lateAt);
  }

  get nextEnd(): number {
    let next = Number.POSITIVE_INFINITY;
    for (const { at } of this.#ends) next = Math.min(next, at);
    return next;
  }

  endDue(): void {
    const now = this.#world.at;
    const due = this.#ends.filter(({ at }) => at <= now);
    if (due.length === 0) return;
    this.#ends = this.#ends.filter(({ at }) => at > now);
    for (const { end } of due) end();
  }

  endAll(hadMore: boolean): void {
    if (!hadMore && this.#ends.length === 0 && !this.#isSplit) return;
    const ends = this.#ends;
    this.#ends = [];
    for (const { end } of ends) end();
    this.do({ do: "heal" });
  }

  /** Carries out a fault, or begins it. */
  do(fault: Fault): void {
    const chosen = this.#choose(fault);
    const { peers, to } = chosen;
    this.#world.trace(fault, {
      ...(peers === undefined ? {} : { peers: numbersOf(peers) }),
      ...(to === undefined ? {} : { toPeers: numbersOf(to) }),
    });
    this.#inject(fault, chosen);
  }

  #choose(fault: Fault): Chosen {
    const { population } = this.#world;
    const { who, from, to } = fault as { readonly [name in "who" | "from" | "to"]?: Who };
    const first = who ?? from ?? to;
    if (first === undefined) return { peers: undefined, to: undefined };
    // With simulated CPU time, load counts as a fault only once it starves the peer; see `overload-monitor.ts`.
    const isLoad = this.#world.scenario.processors !== undefined && (fault.do === "overload" || fault.do === "publish");
    const state = statesNeeded[fault.do];
    const peers = isLoad ? population.draw(first, state) : population.chosen(first, state);
    if (to === undefined || first === to) return { peers, to: undefined };
    // A peer has no path to itself, so a single source peer is excluded from the targets.
    return { peers, to: population.chosen(to, undefined, peers.length === 1 ? peers[0] : undefined) };
  }

  #inject(fault: Fault, { peers, to }: Chosen): void {
    const { network, population } = this.#world;
    const chosen = peers ?? [];
    switch (fault.do) {
      case "crash":
        for (const peer of chosen) this.#crash(peer);
        break;
      case "restart":
        population.restart(fault);
        break;
      case "freeze":
        for (const peer of chosen) {
          peer.process.freeze();
          this.#disturb(peer, fault.forMs, () => peer.process.thaw());
        }
        break;
      case "suspend":
        for (const peer of chosen) {
          network.suspend(peer.address);
          // Another process may listen at this address by then.
          this.#disturb(peer, fault.forMs, () => peer.process.alive && network.resume(peer.address));
        }
        break;
      case "slow":
        for (const peer of chosen) {
          // A peer that answers late seems unresponsive.
          peer.wasUnresponsive = true;
          const costs = this.#costs.getOrInsertComputed(
            peer,
            () => new Overrides<number>(0, (cost) => peer.process.setCost(cost)),
          );
          this.#disturb(peer, fault.forMs, costs.begin(fault.msPerInput));
        }
        break;
      case "overload":
        this.#overload(peers ?? population.processes, fault.programs, fault.forMs);
        break;
      case "jump":
        for (const peer of chosen) peer.jump(fault.byMs);
        break;
      case "partition":
        this.#split(chosen, fault.forMs);
        break;
      case "cut":
        forEachDirection(chosen, to ?? [], (one, other) => {
          other.wasUnresponsive = true;
          network.cut(one.address, other.address);
        });
        this.#isCut = true;
        break;
      case "heal":
        network.heal();
        this.#parts.replace([]);
        this.#isCut = false;
        this.#disturbedAt = network.now;
        break;
      case "clog":
        this.#clog(chosen, to, Math.min(fault.forMs, this.#world.scenario.forMs - this.#world.at));
        break;
      case "loss":
        this.#dropPackets(fault.rate, peers, fault.forMs);
        break;
      case "latency":
        this.#slowDown(fault.latency, fault.forMs);
        break;
      case "bandwidth":
        this.#limitBandwidth(fault, peers);
        break;
      case "reset":
        for (const peer of chosen) network.resetLinks(peer.address);
        break;
      case "redial":
        for (const peer of chosen) peer.redial();
        break;
      case "join":
        for (let i = 0; i < fault.count; i++) population.start();
        break;
      case "leave":
        for (const peer of chosen) this.#leave(peer);
        break;
      case "publish":
        for (const peer of chosen) {
          for (let i = 0; i < fault.messages; i++) this.#world.publish(peer, fault.bytes);
        }
        break;
      case "tag":
        for (const peer of chosen) {
          peer.call((core, now) => core.setProfile(now, { tags: { turn: String(this.#world.below(1_000_000)) } }));
        }
        break;
      case "corrupt":
        for (const peer of chosen) peer.misdeed = fault.misdeed;
        break;
    }
  }

  #later(forMs: number, end: () => void): void {
    this.#ends.push({ at: this.#world.at + forMs, end });
  }

  /** Marks one peer as disturbed for some time. */
  #disturb(peer: SimulatedPeer, forMs: number, end: () => void): void {
    peer.disturb();
    this.#later(forMs, () => {
      end();
      peer.settle(this.#world.network.now);
    });
  }

  /** Marks the network as disturbed for some time. */
  #disturbAll(forMs: number, end: () => void): void {
    this.#activeFaults++;
    this.#later(forMs, () => {
      this.#activeFaults--;
      this.#disturbedAt = this.#world.network.now;
      end();
    });
  }

  /** Kills a peer. A suspended machine is also resumed, so that the next process at that address can run. */
  #crash(peer: SimulatedPeer): void {
    peer.process.crash();
    this.#world.network.resume(peer.address);
  }

  #overload(processes: readonly SimulatedPeer[], programs: number, forMs: number): void {
    for (const machine of new Set(processes.map(({ process }) => process.work!.machine))) {
      const apply = (count: number) => this.#world.network.setPrograms(machine, count);
      this.#later(
        forMs,
        this.#programs.getOrInsertComputed(machine, () => new Overrides<number>(0, apply)).begin(programs),
      );
    }
  }

  #split(part: readonly SimulatedPeer[], forMs: number | undefined): void {
    if (forMs === undefined) {
      this.#parts.replace(part);
      return;
    }
    const end = this.#parts.begin(part);
    this.#later(forMs, () => {
      const before = this.#parts.current;
      end();
      const { current } = this.#parts;
      if (current === before) return;
      this.#disturbedAt = this.#world.network.now;
      // The trace repeats the remaining partition, so that readers need not remember it.
      const peers = numbersOf(current);
      this.#world.trace({ do: "partition", who: { peers } }, { peers });
    });
  }

  #slowDown(model: LatencyModel, forMs: number): void {
    const { network } = this.#world;
    this.#disturbedAt = network.now;
    const end = this.#latencies.begin(model);
    this.#later(forMs, () => {
      end();
      this.#disturbedAt = network.now;
    });
  }

  #clog(peers: readonly SimulatedPeer[], to: readonly SimulatedPeer[] | undefined, forMs: number): void {
    const { network } = this.#world;
    for (const peer of to ?? peers) peer.wasUnresponsive = true;
    if (to === undefined) network.clog(addressesOf(peers), forMs);
    else forEachDirection(peers, to, (one, other) => network.clogOneWay(one.address, other.address, forMs));
    this.#disturbAll(forMs, () => {});
  }

  #dropPackets(rate: number, victims: readonly SimulatedPeer[] | undefined, forMs: number): void {
    const { network, population } = this.#world;
    if (rate >= unresponsiveLossRate) for (const peer of victims ?? population.processes) peer.wasUnresponsive = true;
    if (victims === undefined) {
      this.#disturbAll(forMs, this.#losses.begin(rate));
      return;
    }
    const ends = addressesOf(victims).map((address) => {
      const apply = (value: number) => network.setIncomingLoss(address, value);
      return this.#incomingLosses.getOrInsertComputed(address, () => new Overrides<number>(0, apply)).begin(rate);
    });
    this.#disturbAll(forMs, () => {
      for (const end of ends) end();
    });
  }

  #limitBandwidth(
    { forMs, linkBytesPerS, peerBytesPerS }: Extract<Fault, { do: "bandwidth" }>,
    who: readonly SimulatedPeer[] | undefined,
  ): void {
    const { network, scenario, population } = this.#world;
    const least = Math.min(linkBytesPerS ?? Number.POSITIVE_INFINITY, peerBytesPerS ?? Number.POSITIVE_INFINITY);
    if (least <= narrowBytesPerS) for (const peer of who ?? population.processes) peer.wasUnresponsive = true;
    const ends = (who === undefined ? [undefined] : addressesOf(who)).map((of) => {
      const otherwise = of === undefined ? scenario.network.bandwidth : undefined;
      const apply = (limits: Bandwidth | undefined) =>
        network.setBandwidth(limits, of === undefined ? undefined : [of]);
      const overrides = this.#bandwidths.getOrInsertComputed(
        of,
        () => new Overrides<Bandwidth | undefined>(otherwise, apply),
      );
      return overrides.begin({ linkBytesPerS, peerBytesPerS });
    });
    this.#disturbAll(forMs, () => {
      for (const end of ends) end();
    });
  }

  #leave(peer: SimulatedPeer): void {
    peer.call((core, now) => core.leave(now));
    peer.hasLeft = true;
    this.#later(1_000, () => peer.process.crash("end"));
  }
}

function addressesOf(processes: readonly SimulatedPeer[]): Address[] {
  return processes.map(({ address }) => address);
}

function numbersOf(processes: readonly SimulatedPeer[]): number[] {
  return processes.map(({ number }) => number);
}

function forEachDirection(
  from: readonly SimulatedPeer[],
  to: readonly SimulatedPeer[],
  call: (one: SimulatedPeer, other: SimulatedPeer) => void,
): void {
  for (const one of from) for (const other of to) if (one !== other) call(one, other);
}
