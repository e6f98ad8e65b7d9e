/**
 * A virtual network: processes, links and faults, in virtual time.
 *
 * It drives any {@link Core} like the real driver, as fast as the machine allows. The random seed determines the whole
 * run. `tcp.ts` describes links and their failures, `process.ts` processes, and `paths.ts` latency and loss.
 *
 * ```ts
 * const network = new VirtualNetwork<Message>({ randomSeed: 1 });
 * const peer = network.start(address, (effects, random) => new PeerCore(self, config, makeClassic, random, effects));
 * peer.call((core, now) => core.start(now, seeds));
 * network.run(60_000);
 * ```
 */
import type { Core } from "../protocol/core/effects.ts";
import type { Address } from "../protocol/core/model/address.ts";
import { type Random, seededRandom } from "../protocol/core/random.ts";
import { SimulationError } from "./errors.ts";
import type { SimEvent } from "./link-ends.ts";
import { type LatencyDraw, type LatencyRange, Paths } from "./paths.ts";
import { type MakeCore, Process, type VirtualProcess, type World } from "./process.ts";
import type { Machine } from "./processors/machine.ts";
import type { ProcessorModel } from "./processors/model.ts";
import { Processors } from "./processors/processors.ts";
import { Tcp } from "./tcp.ts";
import { Trace } from "./trace/trace.ts";
import type { Bandwidth } from "./uplink.ts";
import type { VirtualFiles } from "./virtual-file.ts";

/** A message that has arrived. Times are milliseconds since 1970. */
export interface Travel<Message> {
  /** Address of the sender. */
  readonly from: Address;
  /** Address of the receiver. */
  readonly to: Address;
  /** When the sending core sent the message. */
  readonly sentAt: number;
  /** When the receiving core got the message. */
  readonly at: number;
  /** The message of the protocol, before it is encoded. */
  readonly message: Message;
}

/** Options of a virtual network. */
export interface VirtualNetworkOptions<Message> {
  /** Determines the whole run. An integer. */
  readonly randomSeed: number;
  /** Start of virtual time, in milliseconds since 1970. Default: 2024-01-01T00:00:00Z. */
  readonly startMs?: number;
  /** One-way latency in milliseconds, drawn for each packet. At least 1. Default: 10 to 50. */
  readonly latencyMs?: LatencyRange;
  /** Probability, 0 to 1, that a packet is lost. TCP sends it again, so it is late. Default: 0. */
  readonly lossRate?: number;
  /** Called for each sent message, and returns the one to deliver. Lets tests cover the wire format. */
  readonly recheck?: ((message: Message) => Message) | undefined;
  /** Size of a message on the wire. Called only with limited bandwidth, loss or simulated CPU time. Default: 0 bytes. */
  readonly measure?: (message: Message) => number;
  /** Simulates CPU time; see `processors/`. Default: work takes no time. */
  readonly processors?: ProcessorModel | undefined;
  /**
   * Whether a frame carries application data. CPU time for other frames counts as protocol overhead. Default: none
   * does.
   */
  readonly isPayload?: (message: Message) => boolean;
  /** Called for each message that a core receives. */
  readonly travelled?: ((travel: Travel<Message>) => void) | undefined;
  /** Called for each message that leaves on a link. `sentAt` is now, `at` is the arrival time. */
  readonly departed?: ((travel: Travel<Message>) => void) | undefined;
}

/** Counts since the network was made. */
export interface NetworkCounters {
  /** Events taken from the queue. They measure the work of the simulator. */
  readonly events: number;
  /** Inputs given to cores: links up and down, messages, wakes, calls. */
  readonly inputs: number;
  /** Links that cores dialed. */
  readonly dials: number;
  /** Messages sent on open links, whether they arrived or not. */
  readonly messages: number;
  /** Packets that TCP has sent again. */
  readonly retransmissions: number;
}

/** Many processes and the network between them, in one thread, in virtual time. */
export class VirtualNetwork<Message> {
  readonly #tcp: Tcp<Message>;
  readonly #paths: Paths;
  readonly #trace = new Trace();
  readonly #world: World<Message>;
  /**
   * Draws a random seed for each process, so that its random stream depends only on the order in which processes start.
   */
  readonly #processSeeds: Random;
  #started = 0;
  /** Files of the peers, by path. All peers share one disk, which is never full. */
  readonly files: VirtualFiles = new Map();
  #events = 0;

  /** Throws a RangeError if an option is out of its range. */
  constructor(options: VirtualNetworkOptions<Message>) {
    const { randomSeed, startMs = 1_704_067_200_000, latencyMs = [10, 50], lossRate = 0 } = options;
    const { recheck, measure = () => 0, travelled, departed, processors, isPayload = () => false } = options;
    if (!Number.isInteger(startMs)) throw new RangeError(`startMs must be an integer, not ${startMs}`);
    const seeds = seededRandom(randomSeed);
    this.#paths = new Paths(seededRandom(seeds.below(0x1_0000_0000)));
    this.#processSeeds = seededRandom(seeds.below(0x1_0000_0000));
    this.#paths.setLatency(latencyMs);
    this.#paths.setLoss(lossRate);
    this.#tcp = new Tcp(this.#paths, measure);
    const heard = (event: SimEvent<Message>, sentAt: number) => {
      const { owner, end, message } = event;
      const from = end!.other!.owner.address;
      travelled!({ from, to: owner.address, sentAt: startMs + sentAt, at: this.now, message: message! });
    };
    if (travelled !== undefined) this.#tcp.sentAt = new WeakMap();
    if (departed !== undefined) {
      this.#tcp.departed = ({ owner, end, message }, arrivesAt) => {
        const from = end!.other!.owner.address;
        departed({ from, to: owner.address, sentAt: this.now, at: startMs + arrivesAt, message: message! });
      };
    }
    this.#world = {
      tcp: this.#tcp,
      trace: this.#trace,
      startMs,
      recheck,
      travelled: travelled === undefined ? undefined : heard,
      processors:
        processors === undefined ? undefined : new Processors(processors, { tcp: this.#tcp, measure, isPayload }),
    };
  }

  /** Virtual time in milliseconds since 1970. */
  get now(): number {
    return this.#world.startMs + this.#tcp.queue.now;
  }

  /** A hash of all inputs of all cores. Equal hashes mean equal runs. */
  get traceHash(): number {
    return this.#trace.hash;
  }

  /** The counts so far, as a snapshot. */
  get counters(): NetworkCounters {
    const { dials, messages, retransmissions } = this.#tcp;
    return { events: this.#events, inputs: this.#trace.inputs, dials, messages, retransmissions };
  }

  /**
   * Starts a process that listens at this address. A crashed process is started again in the same way.
   *
   * @param make - makes the core. Its random stream depends on `randomSeed` and on the number of processes started
   * before
   * @param onEvent - gets the events of the core. It must not call back into the same core
   * @throws SimulationError `address-taken` if a running process listens there
   */
  start<C extends Core<Message>, Event = unknown>(
    address: Address,
    make: MakeCore<Message, C, Event>,
    onEvent?: (event: Event, now: number) => void,
  ): VirtualProcess<C> {
    if (this.#tcp.listeners.has(address)) {
      throw new SimulationError("address-taken", `another process listens at ${address}`);
    }
    const random = seededRandom(this.#processSeeds.below(0x1_0000_0000));
    const process = new Process(this.#world, ++this.#started, address, random, make, onEvent);
    this.#tcp.listeners.set(address, process);
    return process;
  }

  /** Runs for this virtual time, including the events at its end. Passes on errors of cores. */
  run(forMs: number): void {
    const { queue } = this.#tcp;
    const end = queue.now + forMs;
    for (let event = queue.next(end); event !== undefined; event = queue.next(end)) this.#dispatch(event);
  }

  /** Runs until the condition is true, or for `limitMs`. Returns whether it is true. Checks it each millisecond. */
  runUntil(condition: () => boolean, limitMs: number): boolean {
    const { queue } = this.#tcp;
    const end = queue.now + limitMs;
    while (!condition()) {
      let event = queue.next(end);
      if (event === undefined) return false;
      for (; event !== undefined; event = queue.next(queue.now)) this.#dispatch(event);
    }
    return true;
  }

  /** Splits the network into these groups. All other addresses form one more group. Packets in flight still arrive. */
  partition(groups: readonly (readonly Address[])[]): void {
    this.#paths.partition(groups);
  }

  /** Closes the path from one address to another. The reverse path stays open. */
  cut(from: Address, to: Address): void {
    this.#paths.cut(from, to);
  }

  /**
   * Puts an address behind a NAT or firewall, which drops or refuses dials to it. Its process can still dial out. An
   * undefined `how` makes the address dialable again. With `by`, only dials from that address fail.
   */
  setUndialable(address: Address, how: "drop" | "refuse" | undefined, by?: Address): void {
    if (how === undefined) this.#tcp.undialable.delete(address);
    else this.#tcp.undialable.set(address, { how, by });
  }

  /** Ends the partition and all cuts. Links recover at their next retransmission, after 200 ms to a minute. */
  heal(): void {
    this.#paths.heal();
  }

  /** Sets the probability, 0 to 1, that a packet is lost. Throws a RangeError for other values. */
  setLoss(rate: number): void {
    this.#paths.setLoss(rate);
  }

  /** Sets the probability that a packet to this address is lost, in addition to the general loss. */
  setIncomingLoss(to: Address, rate: number): void {
    this.#paths.setIncomingLoss(to, rate);
  }

  /** Sends a datagram, which may be lost or overtaken. The receiver gets it with the link 0. */
  post(from: Address, to: Address, message: Message): void {
    this.#tcp.post(from, to, message);
  }

  /** Draws how long bytes take that bypass the links, but not the partitions. Undefined while the path is cut. */
  drawLatency(from: Address, to: Address): number | undefined {
    const { now } = this.#tcp.queue;
    return this.#paths.isOpen(from, to) ? this.#paths.arrival(now, from, to) - now : undefined;
  }

  /** Whether the process at this address can't send at the moment. False if none listens there. */
  isBlocked(address: Address): boolean {
    return this.#tcp.listeners.get(address)?.blocked === true;
  }

  /**
   * Sets the upload limits; see `uplink.ts`. Needs `measure`.
   *
   * @param bandwidth - the limits. Undefined removes them
   * @param of - the sending peers. Undefined means all peers without limits of their own
   * @throws RangeError for less than 1 byte a second
   */
  setBandwidth(bandwidth: Bandwidth | undefined, of?: readonly Address[]): void {
    this.#tcp.uplinks.set(of, bandwidth);
  }

  /** Limits each link to the process at this address to this many bytes a second. Needs `measure`. */
  setIncomingBandwidth(address: Address, bytesPerS: number): void {
    this.#tcp.uplinks.setIncoming(address, bytesPerS);
  }

  /**
   * Reports that a process has read its sockets, or has ended. With `isStalled`, its connections then accept only as
   * much data as their receive buffers hold. Needs a bandwidth limit, because messages have no size otherwise.
   */
  reportTurn(process: VirtualProcess<unknown>, isStalled: boolean): void {
    this.#tcp.uplinks.receiveBuffers.turned(process as Process<Message, Core<Message>, unknown>, isStalled);
  }

  /**
   * The last time that packets left after waiting more than half a second for bandwidth, in milliseconds since 1970.
   */
  get lateAt(): number {
    return this.#world.startMs + this.#tcp.uplinks.lateAt;
  }

  /** Whether packets of the process at this address have ever waited more than half a second for bandwidth. */
  wasLate(address: Address): boolean {
    return this.#tcp.uplinks.late.has(address);
  }

  /** Holds back all packets to and from these addresses for some time. They then arrive together and in order. */
  clog(addresses: readonly Address[], forMs: number): void {
    for (const address of addresses) this.#paths.clog(address, this.#tcp.queue.now + forMs);
  }

  /** Holds back all packets from one address to another. */
  clogOneWay(from: Address, to: Address, forMs: number): void {
    this.#paths.clogOneWay(from, to, this.#tcp.queue.now + forMs);
  }

  /** Suspends the machine at this address, like a closed laptop: its process and its kernel stop. */
  suspend(address: Address): void {
    const process = this.#tcp.listeners.get(address);
    if (process === undefined) return;
    this.#paths.setSuspended(address, true);
    process.freeze();
  }

  /** Resumes the machine. Its process keeps its memory, and learns which links have ended. */
  resume(address: Address): void {
    this.#paths.setSuspended(address, false);
    this.#tcp.listeners.get(address)?.thaw();
  }

  /** Sets the latency of all later packets. Throws a RangeError unless 1 ≤ min ≤ max, in integer milliseconds. */
  setLatency(latencyMs: LatencyRange): void {
    this.#paths.setLatency(latencyMs);
  }

  /** Sets a function that draws the latency of each later packet. */
  setLatencyDraw(draw: LatencyDraw): void {
    this.#paths.setLatencyDraw(draw);
  }

  /** Sets the number of CPU-bound programs that compete with the peers on a machine. */
  setPrograms(machine: Machine, programs: number): void {
    machine.setPrograms(this.#tcp.queue.now, programs);
  }

  /** Breaks all links of the process at this address with a reset. Does nothing if none listens there. */
  resetLinks(address: Address): void {
    const process = this.#tcp.listeners.get(address);
    if (process !== undefined) this.#tcp.reset(process);
  }

  #dispatch(event: SimEvent<Message>): void {
    this.#events++;
    this.#tcp.dispatch(event);
  }
}
