import type { Core, DownReason, Effects, LinkId } from "../../src/protocol/core/effects.ts";
import { type Address, joinAddress, parseAddress, splitAddress } from "../../src/protocol/core/model/address.ts";
import type { Random } from "../../src/protocol/core/random.ts";
import { VirtualNetwork, type VirtualNetworkOptions } from "../../src/sim/network.ts";
import type { VirtualProcess } from "../../src/sim/process.ts";
import { addressOf } from "../support/numbered.ts";

export const nobody = parseAddress("10.9.9.9:9")!;

/** A core that does nothing by itself, and logs its inputs. */
export class Recorder implements Core<string> {
  readonly log: string[] = [];
  /** Every link that came up, in order. */
  readonly links: LinkId[] = [];
  readonly effects: Effects<string, string>;
  nextWake = Number.POSITIVE_INFINITY;
  onWake: (now: number) => void = () => {
    this.nextWake = Number.POSITIVE_INFINITY;
  };
  onMessage: (link: LinkId, message: string) => void = () => {};
  readonly #bornAt: () => number;

  constructor(effects: Effects<string, string>, bornAt: () => number) {
    this.effects = effects;
    this.#bornAt = bornAt;
  }

  linkUp(now: number, link: LinkId, remote: Address): void {
    this.links.push(link);
    this.#write(now, `up ${remote}`);
  }
  linkEnded(now: number, _link: LinkId): void {
    this.#write(now, "ended");
  }
  linkDown(now: number, _link: LinkId, reason: DownReason): void {
    this.#write(now, `down ${reason}`);
  }
  receive(now: number, link: LinkId, message: string): void {
    this.#write(now, message);
    this.onMessage(link, message);
  }
  congested(now: number, _link: LinkId, isCongested: boolean): void {
    this.#write(now, isCongested ? "congested" : "eased");
  }
  wake(now: number): void {
    this.#write(now, "wake");
    this.onWake(now);
  }
  #write(now: number, text: string): void {
    this.log.push(`${now - this.#bornAt()} ${text}`);
  }
}

/** A network of recorders with a constant latency of 10 ms. Their logs count milliseconds from its start. */
export class Stage {
  readonly network: VirtualNetwork<string>;
  readonly startMs: number;

  constructor(options: Partial<VirtualNetworkOptions<string>> = {}) {
    this.network = new VirtualNetwork<string>({ randomSeed: 1, latencyMs: [10, 10], ...options });
    this.startMs = this.network.now;
  }

  start(n: number): VirtualProcess<Recorder> {
    return this.network.start(
      addressOf(n),
      (effects: Effects<string, string>) => new Recorder(effects, () => this.startMs),
    );
  }

  /** Starts two processes and links them, which takes 20 ms. Their logs are then cleared. */
  pair(): Pair {
    const a = this.start(1);
    const b = this.start(2);
    const toB = a.call((core) => core.effects.dial(b.address));
    this.network.run(20);
    const toA = b.core.links[0]!;
    a.core.log.length = 0;
    b.core.log.length = 0;
    return { a, b, toB, toA };
  }
}

export interface Pair {
  readonly a: VirtualProcess<Recorder>;
  readonly b: VirtualProcess<Recorder>;
  /** The ids of the link at `a` and at `b`. */
  readonly toB: LinkId;
  readonly toA: LinkId;
}

export function say(from: VirtualProcess<Recorder>, link: LinkId, ...messages: string[]): void {
  from.call((core) => {
    for (const message of messages) core.effects.send(link, message);
  });
}

/** A core that dials some others at its start, and passes each new message on to all its links. */
export class Flooder implements Core<number> {
  readonly heard = new Set<number>();
  readonly #links: LinkId[] = [];
  readonly #effects: Effects<number, number>;
  nextWake = Number.POSITIVE_INFINITY;

  constructor(effects: Effects<number, number>, random: Random, self: Address, count: number) {
    this.#effects = effects;
    for (let i = 0; i < 4; i++) {
      const other = addressOf(1 + random.below(count));
      if (other !== self) effects.dial(other);
    }
    // Each core also dials its predecessor, so that the overlay is certain to be connected.
    const { ip, port } = splitAddress(self);
    const n = ip.split(".").reduce((sum, octet) => (sum % 65_536) * 256 + Number(octet), 0) % 65_536;
    if (n > 1) effects.dial(joinAddress(splitAddress(addressOf(n - 1)).ip, port)!);
  }

  publish(message: number): void {
    if (this.heard.has(message)) return;
    this.heard.add(message);
    this.#effects.notify(message);
    for (const link of this.#links) this.#effects.send(link, message);
  }
  linkUp(_now: number, link: LinkId): void {
    this.#links.push(link);
    for (const message of this.heard) this.#effects.send(link, message);
  }
  linkEnded(): void {}
  linkDown(_now: number, link: LinkId): void {
    const index = this.#links.indexOf(link);
    if (index >= 0) this.#links.splice(index, 1);
  }
  receive(_now: number, _link: LinkId, message: number): void {
    this.publish(message);
  }
  wake(): void {}
}
