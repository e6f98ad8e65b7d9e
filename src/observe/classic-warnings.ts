/** The warnings of a classic peer: the problem, and what happens next. */

import type { ClassicPeerEvent } from "../classic/classic-peer-core.js";
import { isLoopbackAddress } from "../classic/loopback.js";
import { type Address, splitAddress } from "../core/model/address.js";
import { acceptedForms } from "../wire/classic/expected-forms.js";
import { counted } from "./format.js";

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
  #isAlone = false;

  constructor(seeds: readonly Address[]) {
    this.#seeds = seeds;
  }

  /** The warnings for an event. */
  of(event: ClassicPeerEvent): string[] {
    switch (event.type) {
      case "listed":
        this.#failingSeeds.delete(event.seed);
        return [];
      case "seed-failed":
        return this.#seedFailed(event);
      case "linked":
        this.#isAlone = false;
        return [];
      case "alone":
        if (this.#isAlone) return [];
        this.#isAlone = true;
        return [`none of the listed peers accepts a link; next try in ${seconds(event.retryInMs)}`];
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

  #seedFailed(event: Extract<ClassicPeerEvent, { type: "seed-failed" }>): string[] {
    const { seed, failure, answering, majority, retryInMs } = event;
    if (this.#failingSeeds.has(seed)) return [];
    this.#failingSeeds.add(seed);
    const rest = answering === 0 ? "no seed answers so far" : `${answering} of ${majority} wanted seeds answer`;
    const warning = `seed ${seed} ${failures[failure]}; ${rest}; next try in ${seconds(retryInMs)}`;
    return this.#seeds.every((one) => this.#failingSeeds.has(one)) ? [warning, howToStart(this.#seeds)] : [warning];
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
