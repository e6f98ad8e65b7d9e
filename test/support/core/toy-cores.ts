/** Small cores that a test runs alongside real ones, or wraps around one component of a peer. */

import type { ComponentContext } from "../../../src/protocol/core/component.ts";
import type { Core, Dialect, DownReason, Effects, LinkId } from "../../../src/protocol/core/effects.ts";
import { type Address, splitAddress, withIp } from "../../../src/protocol/core/model/address.ts";
import type { Random } from "../../../src/protocol/core/random.ts";
import { Timers } from "../../../src/protocol/core/timing/timers.ts";
import { createTiming } from "../../../src/protocol/core/timing/timing.ts";
import type { AnyMessage } from "../../../src/sim/virtual-peer.ts";

/** Runs its timers, hangs up when the other side does, and ignores all else. */
export class ToyCore<Event = never> implements Core<AnyMessage> {
  readonly effects: Effects<AnyMessage, Event>;
  readonly timers = new Timers();
  readonly timing = createTiming(this.timers);

  constructor(effects: Effects<AnyMessage, Event>) {
    this.effects = effects;
  }

  get nextWake(): number {
    return this.timers.next;
  }

  wake(now: number): void {
    this.timers.run(now);
  }

  linkUp(_now: number, _link: LinkId, _remote: Address, _dialect: Dialect): void {}

  linkEnded(_now: number, link: LinkId): void {
    this.effects.close(link);
  }

  linkDown(_now: number, _link: LinkId, _reason: DownReason): void {}

  /** Answers a liveness test of the classic dialect. */
  receive(_now: number, link: LinkId, message: AnyMessage): void {
    if (message.type !== "liveness-request") return;
    const { timestamp, ip } = message;
    this.effects.send(link, { type: "liveness-reply", timestamp, ip, ownIp: "10.9.9.9" });
  }

  /** Connects one part of a peer to this core's links and timers. */
  protected partIo<PartEvent>(random: Random, emit: ComponentContext<PartEvent>["emit"]): ComponentContext<PartEvent> {
    return {
      ...this.timing,
      random,
      neighbors: [],
      dial: (address) => this.effects.dial(address, "native"),
      send: (link, message) => this.effects.send(link, message),
      close: (link) => this.effects.close(link),
      emit,
    };
  }
}

/** The original seed: it appends every registration, and never hangs up. */
export class OriginalSeedCore extends ToyCore {
  readonly list: Address[] = [];
  /** The addresses of all death reports. */
  readonly reported: Address[] = [];
  readonly #remotes = new Map<LinkId, Address>();

  override linkUp(_now: number, link: LinkId, remote: Address): void {
    this.#remotes.set(link, remote);
  }

  override linkEnded(_now: number, _link: LinkId): void {}

  override receive(_now: number, link: LinkId, message: AnyMessage): void {
    if (message.type === "registration") {
      const peer = withIp(message.address, splitAddress(this.#remotes.get(link)!).ip)!;
      this.add(peer);
      // The asker comes last.
      this.effects.send(link, {
        type: "peer-list",
        peers: [...this.list.toSpliced(this.list.lastIndexOf(peer), 1), peer],
      });
    } else if (message.type === "death-report") {
      this.reported.push(message.dead);
      const index = this.list.indexOf(message.dead);
      if (index >= 0) this.list.splice(index, 1);
    }
  }

  add(peer: Address): void {
    this.list.push(peer);
  }
}

const classicOpenings: ReadonlySet<string | undefined> = new Set(["registration", "connect-request", "death-report"]);

/**
 * Sends what the test specifies, and records what it receives. To seeds and neighbors it is an original peer: it
 * accepts links, answers liveness tests, and hangs up after a classic answer.
 */
export class SpeakingCore extends ToyCore {
  readonly heard: AnyMessage[] = [];
  /** How its links ended. */
  readonly ends: string[] = [];
  readonly #lines = new Map<LinkId, readonly AnyMessage[]>();
  #lastLink = 0;

  /** Sends these messages on a new link, in the dialect of the first. */
  say(to: Address, ...lines: AnyMessage[]): void {
    this.#lines.set(this.effects.dial(to, classicOpenings.has(lines[0]?.type) ? "classic" : "native"), lines);
  }

  /** Sends these messages on the link that last received one. */
  answerLast(...lines: AnyMessage[]): void {
    for (const line of lines) this.effects.send(this.#lastLink, line);
  }

  override linkUp(_now: number, link: LinkId): void {
    for (const line of this.#lines.get(link) ?? []) this.effects.send(link, line);
  }

  override linkEnded(now: number, link: LinkId): void {
    this.ends.push("closed");
    super.linkEnded(now, link);
  }

  override linkDown(_now: number, _link: LinkId, reason: DownReason): void {
    this.ends.push(reason);
  }

  override receive(now: number, link: LinkId, message: AnyMessage): void {
    this.heard.push(message);
    this.#lastLink = link;
    if (message.type === "connect-request") this.effects.send(link, { type: "connect-accepted" });
    else if (message.type === "peer-list" || message.type === "connect-accepted") this.effects.close(link);
    else super.receive(now, link, message);
  }
}
