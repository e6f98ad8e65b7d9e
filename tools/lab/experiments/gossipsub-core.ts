/**
 * A model of GossipSub's mesh, for comparison.
 *
 * It follows D. Vyzovitis et al., *GossipSub: attack-resilient message propagation in the Filecoin and ETH2.0 networks*
 * (arXiv:2007.02754), without the scores of version 1.1. The figures to compare are in the README of *gerbil-simsub*,
 * the simulator that version 1.0 was designed in.
 *
 * A peer has a **mesh** of about six known peers. It grafts more below four, and prunes above twelve. Messages go to
 * the whole mesh at once. At each heartbeat, some peers outside of the mesh get the ids of recent messages, and ask for
 * missing ones.
 */
import type { Core } from "../../../src/protocol/core/effects.ts";
import { type Random, sample } from "../../../src/protocol/core/random.ts";

/** Parameters of the simulation. The first ones are D, D_low, D_high and D_lazy. */
export const gossipsubDefaults = {
  meshTarget: 6,
  meshMin: 4,
  meshMax: 12,
  gossipTargets: 6,
  heartbeatMs: 1_000,
  /** Number of heartbeats whose messages are announced. */
  gossipHeartbeats: 3,
  /** Number of heartbeats whose messages are kept for requests. */
  historyHeartbeats: 120,
};

/** A message between peers. */
export interface GossipsubMessage {
  readonly type: "publish" | "ihave" | "iwant" | "graft" | "prune";
  readonly from: number;
  /** For `publish`: the message. For `ihave` and `iwant`: the known or wanted messages. */
  readonly ids: readonly number[];
}

/** Receives the output of a peer. */
export interface GossipsubOwner {
  post(to: number, message: GossipsubMessage): void;
  /** Called for the first copy of a message. */
  delivered(id: number): void;
}

/** A peer. Its id is a number. */
export class GossipsubCore implements Core<GossipsubMessage> {
  readonly #self: number;
  readonly #random: Random;
  readonly #owner: GossipsubOwner;
  readonly #known: number[];
  #mesh: number[] = [];
  readonly #messages = new Set<number>();
  /** Messages since the last heartbeat, and those of each earlier heartbeat. */
  #window: number[] = [];
  #history: (readonly number[])[] = [];
  #heartbeatAt = Number.POSITIVE_INFINITY;

  /** @param known - peers with a connection to this one, in either direction */
  constructor(self: number, known: readonly number[], random: Random, owner: GossipsubOwner) {
    this.#self = self;
    this.#known = [...known];
    this.#random = random;
    this.#owner = owner;
  }

  get nextWake(): number {
    return this.#heartbeatAt;
  }

  get degree(): number {
    return this.#mesh.length;
  }

  /** Starts the peer. The first heartbeat comes after one to two intervals. */
  start(now: number): void {
    const { heartbeatMs } = gossipsubDefaults;
    this.#heartbeatAt = now + heartbeatMs + this.#random.below(heartbeatMs);
  }

  publish(id: number): void {
    this.#take(id, this.#self);
  }

  linkUp(): void {}
  linkEnded(): void {}
  linkDown(): void {}

  receive(_now: number, _link: number, { type, from, ids }: GossipsubMessage): void {
    switch (type) {
      case "publish":
        this.#take(ids[0]!, from);
        break;
      case "ihave": {
        const wanted = ids.filter((id) => !this.#messages.has(id));
        if (wanted.length > 0) this.#say(from, "iwant", wanted);
        break;
      }
      case "iwant":
        for (const id of ids) if (this.#messages.has(id)) this.#say(from, "publish", [id]);
        break;
      case "graft":
        if (!this.#mesh.includes(from)) this.#mesh.push(from);
        break;
      case "prune":
        this.#mesh = this.#mesh.filter((one) => one !== from);
        break;
    }
  }

  wake(now: number): void {
    const { heartbeatMs, historyHeartbeats } = gossipsubDefaults;
    if (this.#heartbeatAt > now) return;
    this.#heartbeatAt = now + heartbeatMs;
    this.#tend();
    this.#history.unshift(this.#window);
    this.#window = [];
    if (this.#history.length > historyHeartbeats) for (const id of this.#history.pop()!) this.#messages.delete(id);
    this.#gossip();
  }

  #tend(): void {
    const { meshTarget, meshMin, meshMax } = gossipsubDefaults;
    const degree = this.#mesh.length;
    if (degree < meshMin) {
      const others = this.#known.filter((one) => !this.#mesh.includes(one));
      for (const one of sample(this.#random, others, meshTarget - degree)) {
        this.#mesh.push(one);
        this.#say(one, "graft");
      }
    } else if (degree > meshMax) {
      const pruned = sample(this.#random, this.#mesh, degree - meshTarget);
      for (const one of pruned) this.#say(one, "prune");
      this.#mesh = this.#mesh.filter((one) => !pruned.includes(one));
    }
  }

  #gossip(): void {
    const { gossipTargets, gossipHeartbeats } = gossipsubDefaults;
    const ids = this.#history.slice(0, gossipHeartbeats).flat();
    if (ids.length === 0) return;
    for (const one of sample(this.#random, this.#known, gossipTargets)) {
      if (!this.#mesh.includes(one)) this.#say(one, "ihave", ids);
    }
  }

  #take(id: number, from: number): void {
    if (this.#messages.has(id)) return;
    this.#messages.add(id);
    this.#window.push(id);
    this.#owner.delivered(id);
    for (const one of this.#mesh) if (one !== from) this.#say(one, "publish", [id]);
  }

  #say(to: number, type: GossipsubMessage["type"], ids: readonly number[] = []): void {
    this.#owner.post(to, { type, from: this.#self, ids });
  }
}
