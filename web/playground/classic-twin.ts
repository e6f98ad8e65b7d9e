/**
 * The original classic network, run alongside Hearsay's for comparison. It has as many peers and seeds, and the same
 * packet loss and latency. Peer 7 of one network starts, publishes and dies at the same time as peer 7 of the other.
 */

import type { ClassicMessage } from "../../src/protocol/core/classic.ts";
import type { Effects } from "../../src/protocol/core/effects.ts";
import { type Address, joinAddress } from "../../src/protocol/core/model/address.ts";
import { parsePeerId } from "../../src/protocol/core/model/identity.ts";
import { SeedCore, seedDefaults } from "../../src/protocol/seed/seed-core.ts";
import { VirtualNetwork } from "../../src/sim/network.ts";
import type { VirtualProcess } from "../../src/sim/process.ts";
import { latencyDraw } from "../../src/sim/scenario/latency.ts";
import { Overrides } from "../../src/sim/scenario/overrides.ts";
import type { Scenario } from "../../src/sim/scenario/scenario.ts";
import type { TraceLine } from "../../src/sim/trace/trace-lines.ts";
import type { AnyMessage } from "../../src/sim/virtual-peer.ts";
import { Chronicle } from "./chronicle.ts";
import { addressOf, type OriginalEvent, OriginalPeer } from "./original-peer.ts";

const originMs = 1_704_067_200_000;
const port = 5000;

interface TwinPeer {
  readonly process: VirtualProcess<OriginalPeer>;
  readonly address: Address;
}

interface Due {
  readonly at: number;
  run(): void;
}

/** One run of the classic network. */
export class ClassicTwin {
  readonly chronicle = new Chronicle();
  readonly #network: VirtualNetwork<AnyMessage>;
  readonly #seeds: Address[] = [];
  readonly #peers = new Map<number, TwinPeer>();
  readonly #numbers = new Map<string, number>();
  /** Hops that a message took to a peer, by the message's text and the peer's number. */
  readonly #hops = new Map<string, number>();
  readonly #losses: Overrides<number>;
  readonly #costs = new Map<TwinPeer, Overrides<number>>();
  /** Pairs of peers, `3 7`: peer 3 tested peer 7, and got no answer. */
  readonly #silent = new Set<string>();
  #flights: number[] = [];
  #lines: TraceLine[] = [];
  #due: Due[] = [];
  #sequence = 0;

  constructor(scenario: Scenario) {
    this.#network = new VirtualNetwork<AnyMessage>({
      randomSeed: scenario.randomSeed,
      startMs: originMs,
      lossRate: scenario.network.lossRate,
      departed: ({ from, to, sentAt, at, message }) => this.#departed(from, to, sentAt, at, message),
    });
    this.#network.setLatencyDraw(latencyDraw(scenario.network.latency));
    this.#losses = new Overrides(scenario.network.lossRate, (rate) => this.#network.setLoss(rate));
    for (let index = 0; index < scenario.seeds; index++) this.#startSeed(index);
  }

  get at(): number {
    return this.#network.now - originMs;
  }

  /** Unknown: the original programs do not count duplicates. */
  readonly duplicates = undefined;

  /** Number of messages sent, of all kinds. */
  get messages(): number {
    return this.#network.counters.messages;
  }

  /** Takes a line of Hearsay's run. If it concerns both networks, the same will happen here at the same time. */
  follow(line: TraceLine): void {
    const isShared = line.peer === 0 || line.event === "started" || line.event === "published";
    if (isShared) this.#lines.push(line);
  }

  /** Runs up to a virtual time in milliseconds. */
  to(at: number): void {
    while (this.at < at) {
      const line = this.#lines[0];
      const due = this.#due[0];
      const next = Math.min(at, line?.at ?? at, due?.at ?? at);
      if (next > this.at) this.#network.run(next - this.at);
      if (due !== undefined && due.at <= this.at) {
        this.#due.shift();
        due.run();
      } else if (line !== undefined && line.at <= this.at) {
        this.#lines.shift();
        this.#apply(line);
      }
    }
    for (let line = this.#lines[0]; line !== undefined && line.at <= this.at; line = this.#lines[0]) {
      this.#lines.shift();
      this.#apply(line);
    }
    this.chronicle.advance(this.at);
  }

  /** See {@link Stage.takeFlights}. */
  takeFlights(): Float64Array {
    const taken = Float64Array.from(this.#flights);
    this.#flights = [];
    return taken;
  }

  #apply(line: TraceLine): void {
    if (line.event === "started") this.#start(line.peer);
    else if (line.event === "published") {
      // A flooder of Hearsay's network does not flood this one.
      if (!this.chronicle.isFlooder(line.peer)) this.#publish(line.peer);
    } else this.#injectFault(line);
  }

  #start(number: number): void {
    const address = addressOf(number);
    this.chronicle.line({ at: this.at, peer: number, event: "started", id: address, address });
    const process = this.#network.start<OriginalPeer, OriginalEvent>(
      address,
      (effects, random) => new OriginalPeer(address, random, effects as Effects<ClassicMessage, OriginalEvent>),
      (event) => this.#onEvent(number, event),
    );
    this.#peers.set(number, { process, address });
    process.call((core, now) => core.start(now, this.#seeds));
  }

  #startSeed(index: number): void {
    const address = joinAddress(`10.255.${index >> 8}.${index & 255}`, port)!;
    const id = parsePeerId(index.toString(16).padStart(32, "5"))!;
    this.#network.start<SeedCore>(
      address,
      (effects, random) =>
        new SeedCore({ contact: { id, address }, epoch: originMs, network: "sim" }, seedDefaults, random, effects),
    );
    this.#seeds.push(address);
  }

  #publish(number: number): void {
    const twin = this.#running(number);
    const seq = ++this.#sequence;
    this.chronicle.line({ at: this.at, peer: number, event: "published", id: "classic", epoch: 0, seq });
    if (twin === undefined) return;
    this.#numbers.set(`GOSSIP${seq}`, seq);
    twin.process.call((core, now) => core.publish(now, `GOSSIP${seq}`));
  }

  #onEvent(number: number, event: OriginalEvent): void {
    const line = (name: string, fields: object) =>
      this.chronicle.line({ at: this.at, peer: number, event: name, ...fields });
    switch (event.type) {
      case "joined":
        line("joined", {});
        break;
      case "linked":
        line("link", { address: event.peer });
        break;
      case "unlinked":
        line("unlink", { address: event.peer });
        break;
      case "silent":
        this.#silent.add(`${number} ${event.peer}`);
        line("suspect", { subject: event.peer, epoch: 0 });
        break;
      // Every answered probe emits this event. It matters only after an unanswered one.
      case "alive":
        if (this.#silent.delete(`${number} ${event.peer}`)) line("alive", { subject: event.peer, epoch: 0 });
        break;
      case "dead":
        line("dead", { subject: event.peer, epoch: 0 });
        break;
      case "gossip":
        line("arrived", {
          origin: "classic",
          epoch: 0,
          seq: this.#numbers.get(event.gossip.body) ?? 0,
          round: event.isOwn ? 0 : (this.#hops.get(`${event.gossip.body} ${number}`) ?? 1),
        });
        break;
    }
  }

  #departed(from: Address, to: Address, sentAt: number, at: number, message: AnyMessage): void {
    const [sender, receiver] = [this.chronicle.numberOf(from), this.chronicle.numberOf(to)];
    // The side that dialed a connection has a temporary port there, so it is found by its IP address.
    const [one, other] = [sender ?? this.#callerAt(from), receiver ?? this.#callerAt(to)];
    if (one === undefined || other === undefined) return;
    const isGossip = message.type === "gossip" && "body" in message;
    if (isGossip) {
      this.chronicle.sent(one, other, `classic/0/${this.#numbers.get(message.body)}`);
      const hops = (this.#hops.get(`${message.body} ${one}`) ?? 0) + 1;
      const key = `${message.body} ${other}`;
      if (!this.#hops.has(key)) this.#hops.set(key, hops);
    }
    this.#flights.push(one, other, sentAt - originMs, at - originMs, isGossip ? 0 : 2);
  }

  #callerAt(address: Address): number | undefined {
    return this.chronicle.numberOf(`${address.slice(0, address.lastIndexOf(":"))}:${port}`);
  }

  #running(number: number): TwinPeer | undefined {
    const twin = this.#alive(number);
    return twin?.process.frozen === false ? twin : undefined;
  }

  #alive(number: number): TwinPeer | undefined {
    const twin = this.#peers.get(number);
    return twin?.process.alive === true ? twin : undefined;
  }

  /** The peers with these numbers that have a process, also if it is frozen. */
  #allOf(numbers: unknown): TwinPeer[] {
    return Array.isArray(numbers) ? numbers.flatMap((number: number) => this.#alive(number) ?? []) : [];
  }

  #injectFault(line: TraceLine): void {
    this.chronicle.line(line);
    const alive = this.#allOf(line.peers);
    const twins = alive.filter(({ process }) => !process.frozen);
    const network = this.#network;
    const lasting = (end: () => void) => this.#later(Number(line.forMs), end);
    switch (line.event) {
      case "crash":
        for (const { process } of alive) process.crash();
        break;
      // The classic protocol has no message for leaving.
      case "leave":
        for (const { process } of twins) process.crash("end");
        break;
      case "freeze":
      case "suspend":
        for (const { process } of twins) {
          process.freeze();
          lasting(() => process.alive && process.thaw());
        }
        break;
      case "slow":
        for (const twin of twins) {
          const costs = this.#costs.getOrInsertComputed(
            twin,
            () => new Overrides(0 as number, (cost) => twin.process.setCost(cost)),
          );
          lasting(costs.begin(Number(line.msPerInput)));
        }
        break;
      case "partition":
        network.partition([alive.map(({ address }) => address)]);
        break;
      case "cut":
        for (const one of alive) {
          for (const other of this.#allOf(line.toPeers)) if (one !== other) network.cut(one.address, other.address);
        }
        break;
      case "heal":
        network.heal();
        break;
      case "loss":
        if (line.to !== undefined) break;
        lasting(this.#losses.begin(Number(line.rate)));
        break;
    }
  }

  #later(forMs: number, run: () => void): void {
    this.#due.push({ at: this.at + forMs, run });
    this.#due.sort((a, b) => a.at - b.at);
  }
}
