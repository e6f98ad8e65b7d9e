/**
 * What seeds and peers write to their logs and to the screen. Events that the original classic programs also log use
 * the same lines. Events that only Hearsay has use a similar format.
 */

import { createHash } from "node:crypto";
import type { ClassicPeerEvent } from "../../protocol/classic/classic-peer-core.ts";
import type { ClassicMessage } from "../../protocol/core/classic.ts";
import { type Address, splitAddress } from "../../protocol/core/model/address.ts";
import type { SeedEvent } from "../../protocol/seed/seed-core.ts";
import { acceptedForms } from "../../protocol/wire/classic/expected-forms.ts";
import { encodeClassic } from "../../protocol/wire/classic.ts";
import type { Refusal } from "../net/connections/refusals.ts";
import { causeOf, expectationOf, nuisances, seedCauses } from "../net/connections/refusals.ts";
import { reachAdvice } from "./classic-warnings.ts";
import { counted, printable } from "./format.ts";

/** The log lines for an event of a seed. None for events that happen all the time. */
export function seedLines(event: SeedEvent): string[] {
  switch (event.type) {
    case "registered":
      return [`Received Connection -- ${event.peer}`, `Registered -- ${event.peer} (at ${clockTime()})`];
    case "reported": {
      const report = wireText(event.report);
      if (event.tested !== undefined) {
        const { ip } = splitAddress(event.report.dead);
        return [report, `No port -- ${ip} (testing ${counted(event.tested, "peer")} there)`];
      }
      if (event.known) return [report];
      if (event.wasRemoved) return [report, `Already removed -- ${event.report.dead}`];
      return [report, `Not on the list -- ${event.report.dead} (it did not register with this seed)`];
    }
    case "removed": {
      if (event.evidence === "expired") return [`Removed -- ${event.peer} (lease ended; it was not renewed)`];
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
    case "duplicate-address":
      return [];
  }
}

/** Turns a classic peer's events into lines. Remembers the listed addresses, so that a renewal only adds new ones. */
export class PeerLines {
  readonly #listed = new Set<Address>();
  readonly #neighbors = new Set<Address>();

  /** The log lines for an event. None for events that happen all the time. */
  of(event: ClassicPeerEvent): string[] {
    switch (event.type) {
      case "listed":
        return this.#listedLines(event.seed, event.peers, event.renewal);
      case "joined":
        return [`Joined as ${event.own}${event.alone ? ", the first here" : ""}`];
      case "linked":
        this.#neighbors.add(event.peer);
        return [`Linked -- ${event.peer}${event.asked ? "" : " (it asked)"}`];
      case "unlinked":
        this.#neighbors.delete(event.peer);
        return [`Unlinked -- ${event.peer} (${event.reason})`];
      case "gossip": {
        const { gossip, seen, from } = event;
        const lines = [
          printable(gossip.text.replace(/[\0~\r\n]+$/, "")),
          `Message List: ${seen} ${hashOf(gossip.text)}`,
        ];
        return from === undefined
          ? lines
          : [...lines, `First from -- ${from} (at ${clockTime()}${this.#neighborsAt(from)})`];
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

  /** A connection shows only the sender's IP, so the log adds the neighbors that it can be. */
  #neighborsAt(ip: string): string {
    const ports = [...this.#neighbors].map(splitAddress).flatMap((one) => (one.ip === ip ? [one.port] : []));
    if (ports.length === 0) return "";
    return `; ${ports.length === 1 ? "neighbor there: port" : "neighbors there: ports"} ${ports.join(", ")}`;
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

const classicRequests: readonly string[] = ["gossip", "connect-request", "liveness-request"];

/** The warnings for an event of a seed. */
export function seedWarnings(event: SeedEvent): string[] {
  if (event.type === "mismatched") {
    const [theirs, ours] = [printable(event.theirs), printable(event.ours)];
    return [`turned away ${event.remote}: it belongs to the network "${theirs}", and this seed to "${ours}"`];
  }
  if (event.type === "credentials") return [event.message];
  if (event.type === "duplicate-address") return [printable(event.message)];
  if (event.type === "kept" && event.reportedAs !== undefined) {
    return [`${event.peer} answers here, but another machine gets no answer at ${event.reportedAs}: ${reachAdvice}`];
  }
  if (event.type !== "refused") return [];
  const isForPeers = event.why === "unexpected" && classicRequests.includes(event.what);
  const expected = isForPeers ? `; expected ${acceptedForms.seed}` : "";
  return [`refused a ${event.what} from ${event.remote}: ${seedCauses[event.why]}${expected}`];
}

/** The warning for a refused connection, or refused bytes. */
export function refusalWarning(refused: Refusal, role: "seed" | "peer"): string {
  const { remote, refusal, nativeRefusal, why } = refused;
  if (refusal !== undefined && why === undefined) {
    return `refused ${counted(refusal.bytes, "byte")} from ${remote} (${refusal.reason}): "${refusal.preview}"${expectationOf(refused, role)}`;
  }
  if (nativeRefusal !== undefined) {
    return `closed the connection of ${remote} (${nativeRefusal.reason}): ${nativeRefusal.message}`;
  }
  const cause =
    causeOf(refused) + (refusal === undefined ? "" : `: "${refusal.preview}"${expectationOf(refused, role)}`);
  if (why === "too-many-connections") return `refused a connection from ${remote}: ${cause}`;
  return why !== undefined && why in nuisances
    ? `closed the connection of ${remote}: ${cause}`
    : `turned away ${remote}: ${cause}`;
}

function clockTime(): string {
  return new Date().toISOString();
}

/** The SHA-256 of a gossip text, by which the original programs recognize it. */
export function hashOf(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}

/** A classic message as it is sent, with its control characters made visible. */
export function wireText(message: ClassicMessage): string {
  return printable(Buffer.from(encodeClassic(message)).toString());
}
