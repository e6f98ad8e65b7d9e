/** The warnings of a classic peer: the problem, and what happens next. */

import type { ClassicPeerEvent } from "../../protocol/classic/classic-peer-core.ts";
import { isLoopbackAddress } from "../../protocol/classic/loopback.ts";
import { type Address, splitAddress } from "../../protocol/core/model/address.ts";
import { acceptedForms } from "../../protocol/wire/classic/expected-forms.ts";
import { counted } from "./format.ts";

const failures = {
  refused: "refuses connections",
  closed: "hung up without a list",
  silent: "does not answer",
  unreachable: "cannot be reached (no route, or a name that does not resolve)",
  "not-tried": "could not be tried (this process is out of sockets)",
};

/** What to check if one machine can't reach a peer on another. */
export const reachAdvice =
  "check that it listens on all interfaces and not only on loopback, and that its firewall lets other machines connect to its port";

/** A peer retries for as long as it runs, so each problem that lasts is reported only when it begins. */
export class PeerWarnings {
  readonly #seeds: readonly Address[];
  readonly #failingSeeds = new Set<Address>();
  /** The failing seeds that may not be running at all, unlike one that is only slow. */
  readonly #absentSeeds = new Set<Address>();
  readonly #seedsThatAnswered = new Set<Address>();
  #isAlone = false;
  readonly #neighbors = new Set<Address>();

  constructor(seeds: readonly Address[]) {
    this.#seeds = seeds;
  }

  /** The warnings for an event. */
  of(event: ClassicPeerEvent): string[] {
    switch (event.type) {
      case "listed":
        this.#failingSeeds.delete(event.seed);
        this.#absentSeeds.delete(event.seed);
        this.#seedsThatAnswered.add(event.seed);
        return [];
      case "seed-failed":
        return this.#seedFailed(event);
      case "linked":
        this.#isAlone = false;
        this.#neighbors.add(event.peer);
        return [];
      case "unlinked":
        this.#neighbors.delete(event.peer);
        if (event.reason !== "dead" || this.#neighbors.size > 0) return [];
        this.#isAlone = true;
        return [`the last neighbor, ${event.peer}, is dead; this peer keeps looking for others`];
      case "alone":
        return this.#aloneWarnings(event);
      case "unreached":
        return [
          `this peer reaches ${event.peer}, but no other machine has connected to this peer, so it gets none of their gossip, and they will report it dead: ${reachAdvice}`,
        ];
      case "silent":
        // The first miss proves little, because the original program asks for links before it listens.
        if (!event.isOneWay || event.silences !== 2) return [];
        return [`${event.peer} has reached this peer, but has never answered it. If it still runs, ${reachAdvice}`];
      case "dropped":
        return [`dropped ${counted(event.count, "message")} for ${event.to}`];
      case "refused":
        return [`refused a ${event.what} from ${event.remote}: that is for seeds; expected ${acceptedForms.peer}`];
      case "two-names":
        return [
          `seed ${event.seed} lists this peer as ${event.also}, but it calls itself ${event.own}, so others take it for two peers: use the same kind of address for all seeds, and advertise an IP of this machine`,
        ];
      case "was-away":
        return [`this process was stopped or blocked for ${seconds(event.lateMs)}; asking neighbors and seeds again`];
      default:
        return [];
    }
  }

  #aloneWarnings({ isRefused, retryInMs }: Extract<ClassicPeerEvent, { type: "alone" }>): string[] {
    // A neighbor that has missed a test may only be slow. If it is dead, that event has the warning.
    if (this.#isAlone || (this.#neighbors.size > 0 && !isRefused)) return [];
    this.#isAlone = true;
    return [`none of the listed peers ${isRefused ? "accepts a link" : "answers"}; next try in ${seconds(retryInMs)}`];
  }

  #seedFailed(event: Extract<ClassicPeerEvent, { type: "seed-failed" }>): string[] {
    const { seed, failure, answering, majority, retryInMs } = event;
    const isFirstFailure = !this.#failingSeeds.has(seed);
    this.#failingSeeds.add(seed);
    // On this machine, a port without a seed refuses at once. Another machine's firewall may drop the dial instead.
    const mayBeDropped = failure === "silent" && !isLoopbackAddress(seed) && !this.#seedsThatAnswered.has(seed);
    const isNewlyAbsent =
      (failure === "refused" || failure === "unreachable" || mayBeDropped) && !this.#absentSeeds.has(seed);
    if (isNewlyAbsent) this.#absentSeeds.add(seed);
    const areAllAbsent = isNewlyAbsent && this.#seeds.every((one) => this.#absentSeeds.has(one));
    const rest = answering === 0 ? "no seed answers so far" : `${answering} of ${majority} wanted seeds answer`;
    const warning = `seed ${seed} ${failures[failure]}; ${rest}; next try in ${seconds(retryInMs)}`;
    return [...(isFirstFailure ? [warning] : []), ...(areAllAbsent ? [howToStart(this.#seeds)] : [])];
  }
}

function howToStart(seeds: readonly Address[]): string {
  const seed = seeds.find(isLoopbackAddress) ?? seeds[0]!;
  const { ip, port } = splitAddress(seed);
  const where = isLoopbackAddress(seed) ? "in another terminal" : `on ${ip}`;
  return `waiting for a seed: start one ${where} with "npm run seed ${port}" in a clone, or with "hearsay seed ${port}". This peer keeps trying, and joins as soon as one answers`;
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
