/**
 * What seeds and peers write to their logs and to the screen. Events that the original classic programs also log use
 * the same lines. Events that only Hearsay has use a similar format.
 */

import { createHash } from "node:crypto";
import type { ClassicPeerEvent } from "../classic/classic-peer-core.js";
import type { ClassicMessage } from "../core/classic.js";
import type { Address } from "../core/model/address.js";
import type { Refusal } from "../net/connections/refusals.js";
import { causeOf, nuisances, seedCauses } from "../net/connections/refusals.js";
import type { SeedEvent } from "../seed/seed-core.js";
import { encodeClassic } from "../wire/classic.js";
import { counted, printable } from "./format.js";

/** The log lines for an event of a seed. None for events that happen all the time. */
export function seedLines(event: SeedEvent): string[] {
  switch (event.type) {
    case "registered":
      return [`Received Connection -- ${event.peer}`];
    case "reported": {
      const report = wireText(event.report);
      if (event.known) return [report];
      if (event.wasRemoved) return [report, `Already removed -- ${event.report.dead}`];
      return [report, `Not on the list -- ${event.report.dead} (it did not register with this seed)`];
    }
    case "removed": {
      const cause = event.reporters > 0 ? counted(event.reporters, "report") : "lease ended";
      const evidence = event.evidence === "refused" ? "it refuses connections" : "it does not answer";
      return [`Removed -- ${event.peer} (${cause}; ${evidence})`];
    }
    case "kept":
      return [
        `Kept -- ${event.peer} (${counted(event.reporters, "report")}; it answered the seed in ${event.roundTripMs} ms)`,
      ];
    case "moved":
      return [`Moved -- ${event.peer} (was ${event.from})`];
    case "unregistered":
      return [`Left -- ${event.peer}`];
    case "renewed":
    case "mismatched":
    case "refused":
    case "credentials":
      return [];
  }
}

/** Turns a classic peer's events into lines. Remembers the listed addresses, so that a renewal only adds new ones. */
export class PeerLines {
  readonly #listed = new Set<Address>();

  /** The log lines for an event. None for events that happen all the time. */
  of(event: ClassicPeerEvent): string[] {
    switch (event.type) {
      case "listed":
        return this.#listedLines(event.seed, event.peers, event.renewal);
      case "joined":
        return [`Joined as ${event.own}${event.alone ? ", the first here" : ""}`];
      case "linked":
        return [`Linked -- ${event.peer}${event.asked ? "" : " (it asked)"}`];
      case "unlinked":
        return [`Unlinked -- ${event.peer} (${event.reason})`];
      case "gossip": {
        const hash = hashOf(event.gossip.text);
        return [printable(event.gossip.text.replace(/[\0~\r\n]+$/, "")), `Message List: ${event.seen} ${hash}`];
      }
      case "testing":
        return [wireText(event.request)];
      case "alive":
        return [...(event.reply ? [wireText(event.reply)] : []), `Alive -- ${event.peer} (${event.roundTripMs} ms)`];
      case "silent":
        return [`Silent -- ${event.peer} (${event.silences} of 3)`];
      case "dead":
        return [wireText(event.report)];
      default:
        return [];
    }
  }

  /** Lists the other peers. The last address in each list is that of the asking peer. */
  #listedLines(seed: Address, peers: readonly Address[], renewal: boolean): string[] {
    const others = peers.filter((peer) => peer !== peers.at(-1));
    const fresh = renewal ? others.filter((peer) => !this.#listed.has(peer)) : others;
    if (this.#listed.size > 100_000) this.#listed.clear();
    for (const peer of others) this.#listed.add(peer);
    if (renewal && fresh.length === 0) return [];
    return [`List of seed ${seed}: ${counted(fresh.length, renewal ? "new peer" : "peer")}`, ...fresh];
  }
}

/** The warning for an event of a classic peer: the problem, and what happens next. Undefined for other events. */
export function peerWarning(event: ClassicPeerEvent): string | undefined {
  switch (event.type) {
    case "seed-failed": {
      const why = failures[event.failure];
      const rest =
        event.answering === 0
          ? "no seed answers so far"
          : `${event.answering} of ${event.majority} wanted seeds answer`;
      return `seed ${event.seed} ${why}; ${rest}; next try in ${seconds(event.retryInMs)}`;
    }
    case "alone":
      return `none of the listed peers accepts a link; next try in ${seconds(event.retryInMs)}`;
    case "dropped":
      return `dropped ${counted(event.count, "message")} for ${event.to}`;
    case "refused":
      return `refused a ${event.what} from ${event.remote}: that is for seeds`;
    case "two-names":
      return `seed ${event.seed} lists this peer as ${event.also}, but it calls itself ${event.own}, so others take it for two peers: use the same kind of address for all seeds, and advertise an IP of this machine`;
    case "was-away":
      return `this process was stopped or blocked for ${seconds(event.lateMs)}; asking neighbors and seeds again`;
    default:
      return undefined;
  }
}

/** The warning for an event of a seed. */
export function seedWarning(event: SeedEvent): string | undefined {
  if (event.type === "mismatched") {
    const [theirs, ours] = [printable(event.theirs), printable(event.ours)];
    return `turned away ${event.remote}: it belongs to the network "${theirs}", and this seed to "${ours}"`;
  }
  if (event.type === "credentials") return event.message;
  if (event.type !== "refused") return undefined;
  return `refused a ${event.what} from ${event.remote}: ${seedCauses[event.why]}`;
}

/** The warning for a refused connection, or refused bytes. */
export function refusalWarning(refused: Refusal): string {
  const { remote, refusal, nativeRefusal, why } = refused;
  if (refusal !== undefined) {
    return `refused ${counted(refusal.bytes, "byte")} from ${remote} (${refusal.reason}): "${refusal.preview}"`;
  }
  if (nativeRefusal !== undefined) {
    return `closed the connection of ${remote} (${nativeRefusal.reason}): ${nativeRefusal.message}`;
  }
  const cause = causeOf(refused);
  if (why === "too-many-connections") return `refused a connection from ${remote}: ${cause}`;
  return why !== undefined && why in nuisances
    ? `closed the connection of ${remote}: ${cause}`
    : `turned away ${remote}: ${cause}`;
}

const failures = {
  refused: "refuses connections",
  closed: "hung up without a list",
  silent: "does not answer",
  unreachable: "cannot be reached (no route, or a name that does not resolve)",
  "not-tried": "could not be tried (this process is out of sockets)",
};

/** The SHA-256 of a gossip text, by which the original programs recognize it. */
export function hashOf(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}

/** A classic message as it is sent, with its control characters made visible. */
export function wireText(message: ClassicMessage): string {
  return printable(Buffer.from(encodeClassic(message)).toString());
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
