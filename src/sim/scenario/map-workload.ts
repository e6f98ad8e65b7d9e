import { isPresent } from "../../protocol/core/maps/entry.ts";
import { type Random, seededRandom } from "../../protocol/core/random.ts";
import type { TraceLine } from "../trace/trace-lines.ts";
import type { Violation } from "./guarantees.ts";
import { RequestWorkload, type RequestWorld } from "./request-workload.ts";
import type { SimulatedPeer } from "./simulated-peer.ts";

/** There are few keys, so that several peers write each one. */
const keys = ["a", "b", "c", "d", "e", "f", "g", "h"] as const;
const map = "shared";

/** The workload of shared maps and requests in a scenario, and its checks. */
export class MapWorkload {
  readonly #random: Random;
  /** The `presence` keys of each process. */
  readonly #present = new Map<SimulatedPeer, Set<string>>();
  /** The requests of the run. */
  readonly requests: RequestWorkload;
  /** The last value written. Values count up, so each write is distinguishable. */
  #last = 0;

  constructor(randomSeed: number, world?: RequestWorld) {
    this.requests = new RequestWorkload(world);
    this.#random = seededRandom(randomSeed + 0x5a4e);
  }

  /** Makes a random peer change an entry or send a request. Returns the trace line. */
  act(at: number, running: readonly SimulatedPeer[]): TraceLine {
    const peer = this.#oneOf(running);
    const dice = this.#random.below(10);
    if (dice < 3) return this.requests.ask(at, peer, this.#oneOf(running));
    const kind = dice < 7 ? "latest" : "presence";
    const key = this.#oneOf(keys);
    const value = this.#random.below(3) > 0 ? String(++this.#last) : undefined;
    if (kind === "presence") {
      const present = this.#present.getOrInsertComputed(peer, () => new Set<string>());
      if (value === undefined) present.delete(key);
      else present.add(key);
    }
    const bytes = value === undefined ? undefined : new TextEncoder().encode(value);
    peer.call((core, now) => core.setEntry(now, { kind, map, key, value: bytes }));
    return { at, peer: peer.number, event: "set", kind, key, value };
  }

  /**
   * Sends the final requests, between all peers that consider each other live. Returns the deadline for the replies.
   */
  askAll(at: number, honest: readonly SimulatedPeer[]): number {
    const endAt = this.requests.beginFinal(at);
    for (const peer of honest) {
      for (const other of honest)
        if (considersLive(peer, other) && considersLive(other, peer)) this.requests.ask(at, peer, other);
    }
    return endAt;
  }

  /** The first violated guarantee of shared maps, presence or requests. */
  violation(at: number, honest: readonly SimulatedPeer[], calmSince: number): Violation | undefined {
    const [first] = honest;
    for (const peer of honest) {
      const found =
        difference(at, first!, peer) ??
        this.#falsePresence(at, peer, honest) ??
        this.requests.violation(at, peer, calmSince);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  #oneOf<Value>(values: readonly Value[]): Value {
    return values[this.#random.below(values.length)]!;
  }

  /** Compares the `presence` entries that a peer knows with those that the other peers have set. */
  #falsePresence(at: number, peer: SimulatedPeer, honest: readonly SimulatedPeer[]): Violation | undefined {
    const seen = new Map<string, Set<string>>();
    for (const entry of peer.core.maps.all()) {
      if (entry.kind !== "presence" || entry.value === undefined) continue;
      if (!isPresent(entry, peer.core.peer(entry.origin))) continue;
      seen.getOrInsertComputed(entry.origin, () => new Set<string>()).add(entry.key);
    }
    for (const other of honest) {
      if (!considersLive(peer, other)) continue;
      const [written, observed] = [this.#present.get(other), seen.get(other.id)];
      const key = keys.find((one) => (written?.has(one) ?? false) !== (observed?.has(one) ?? false));
      if (key === undefined) continue;
      const how = observed?.has(key) ? "says no more" : "says";
      return {
        promise: "presence is true",
        message: `peer ${peer.number} is wrong about the key ${key}, which peer ${other.number} ${how} to be present`,
        lines: [
          { at, peer: other.number, event: "present", keys: [...(written ?? [])] },
          { at, peer: peer.number, event: "presence", subject: other.id, keys: [...(observed ?? [])] },
        ],
      };
    }
    return undefined;
  }
}

/** Whether a peer considers another one alive or suspect. */
function considersLive({ core }: SimulatedPeer, { id }: SimulatedPeer): boolean {
  const status = core.peer(id)?.status;
  return status === "alive" || status === "suspect";
}

/** A key with different values at two peers. */
function difference(at: number, one: SimulatedPeer, other: SimulatedPeer): Violation | undefined {
  const [its, others] = [latestAt(one), latestAt(other)];
  const key = keys.find((key) => its.get(key) !== others.get(key));
  if (key === undefined) return undefined;
  const lineOf = ({ number }: SimulatedPeer, values: ReadonlyMap<string, string>) => {
    return { at, peer: number, event: "latest", key, value: values.get(key) };
  };
  const message = `peers ${one.number} and ${other.number} hold different values of the key ${key}`;
  return { promise: "latest is the same", message, lines: [lineOf(one, its), lineOf(other, others)] };
}

function latestAt({ core }: SimulatedPeer): Map<string, string> {
  const values = new Map<string, string>();
  for (const { kind, key, value } of core.maps.all()) {
    if (kind === "latest" && value !== undefined) values.set(key, new TextDecoder().decode(value));
  }
  return values;
}
