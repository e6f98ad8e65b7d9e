/**
 * What a peer reports about itself and its view of the network. Another peer asks for it when somebody looks at the
 * whole network: see `src/operate/http/overview.ts`. Until the first request, the only cost is keeping a short list of recent
 * changes.
 */

import { idOfText } from "../../protocol/core/anti-entropy/digest-index.ts";
import type { Inspection } from "../../protocol/core/inspection.ts";
import type { PeerId } from "../../protocol/core/model/identity.ts";
import type { PeerState, PeerStatus } from "../../protocol/core/model/record.ts";
import type { PeerCounters, PeerEvent } from "../../protocol/core/peer-events.ts";
import { now } from "../net/platform/clock.ts";
import { LoopDelay, processorWaitMs } from "./loop-delay.ts";
import { version } from "./version.ts";

/** Topic of the request. It begins with a control character, so that no application uses it by accident. */
export const reportTopic = "\u0001hearsay/report";

/** The first 12 digits of an id. They are enough to tell the peers of a network apart. */
export function shortId(id: PeerId): string {
  return id.slice(0, 12);
}

/** The request, as JSON. */
export interface ReportRequest {
  /** Only changes of the last `lastMs` milliseconds are wanted. */
  readonly lastMs: number;
  /** The requester's {@link PeerReport.viewSum}. A peer with the same view omits `notAlive` from its report. */
  readonly viewSum: string;
}

/**
 * Types of changes. `late`: this process was stopped or blocked. `unlink`: the connection to a neighbor broke, which is
 * the first sign of a killed process.
 */
export type ChangeType = "join" | "suspect" | "alive" | "dead" | "leave" | "unlink" | "late";

/**
 * One change: its age in milliseconds, its type, and the peer ({@link shortId}). For `suspect` and `dead`, `more` is
 * `gone` if the peer's address refuses connections, and otherwise `silent`. For `late`, it is the duration in
 * milliseconds.
 */
export type ReportedChange = readonly [
  agoMs: number,
  type: ChangeType,
  peer: string,
  more?: "gone" | "silent" | number,
];

/** One link: the neighbor, its security, whether a tree in use sends on it, and the number of unsent bytes. */
export type ReportedLink = readonly [
  to: string,
  security: "secret" | "certificate" | "plain",
  isEager: boolean,
  queuedBytes: number,
];

/** A peer's report. It is sent as JSON, and takes about 400 bytes in a healthy network. */
export interface PeerReport {
  /** Milliseconds since 1970, by this peer's clock. */
  readonly at: number;
  readonly version: string;
  readonly counters: PeerCounters;
  /** Number of peers that this peer considers alive, including itself. */
  readonly alive: number;
  /** Hash of all peers that this peer does not consider alive, and their states. */
  readonly viewSum: string;
  /**
   * Peers that this peer does not consider alive, latest change first, at most 500. Missing if the asker's view is
   * equal.
   */
  readonly notAlive?: readonly (readonly [peer: string, status: PeerStatus])[];
  readonly links: readonly ReportedLink[];
  /** The longest delay of the event loop in the last five to ten seconds. */
  readonly loopDelayMs: number;
  /** How long the process has waited for a CPU since its start; null if unknown. */
  readonly processorWaitMs: number | null;
  /** The recent changes, oldest first. */
  readonly changes: readonly ReportedChange[];
  /** The address at which this peer has last found another process with its id. That process may have ended since. */
  readonly duplicateAt?: string;
}

/** The sources of a report. */
export interface ReportSources {
  peers(): readonly PeerState[];
  counters(): PeerCounters;
  links(): readonly ReportedLink[];
}

interface Change {
  readonly at: number;
  readonly type: ChangeType;
  readonly peer: PeerId;
  readonly more: ReportedChange[3];
}

/** Limit of remembered changes. Ten of them take half a kilobyte in an answer. */
const changesMax = 256;
/** Separate limit for harmless changes. A busy machine has so many that they would otherwise evict the deaths. */
const triflesMax = 64;
const notAliveMax = 500;
/**
 * Only the join of a process younger than this is recorded, because a starting peer also gets a `join` event for every
 * existing member.
 */
const youngMs = 30_000;

/** Remembers changes, and makes the report. */
export class PeerReporter {
  readonly #changes: Change[] = [];
  /** Refuted suspicions, and broken connections. */
  readonly #trifles: Change[] = [];
  readonly #delay = new LoopDelay();
  #duplicateAt: string | undefined;

  heard(event: PeerEvent, inspection: Inspection): void {
    if ("peer" in event && event.peer.isObserver) return;
    switch (event.type) {
      case "join":
        if (now() - event.peer.epoch < youngMs) this.#add(event.type, event.peer.id);
        break;
      case "alive": {
        const { id } = event.peer;
        const last = this.#changes.findLastIndex(({ peer }) => peer === id);
        if (this.#changes[last]?.type === "suspect") {
          keep(this.#trifles, this.#changes.splice(last, 1)[0]!, triflesMax);
          this.#add(event.type, id, undefined, this.#trifles);
        } else this.#add(event.type, id);
        break;
      }
      case "duplicate-identity":
        this.#duplicateAt = event.address;
        break;
      case "leave":
        this.#add(event.type, event.peer.id);
        break;
      case "suspect":
      case "dead": {
        const { id } = event.peer;
        const accusations = id === undefined ? [] : inspection.accusationsOf(id);
        const isGone = accusations.some(({ evidence }) => evidence === "refused" || evidence === "replaced");
        this.#add(event.type, id, isGone ? "gone" : "silent");
        break;
      }
      case "unlink":
        if (event.reason === "gone") this.#add(event.type, event.neighbor.id, undefined, this.#trifles);
        break;
      default:
    }
  }

  /** Records that this process has just been stopped or blocked for `forMs`. */
  late(self: PeerId, forMs: number): void {
    this.#add("late", self, Math.round(forMs));
  }

  report(request: ReportRequest, sources: ReportSources): PeerReport {
    const at = now();
    const peers = sources.peers();
    const notAlive = peers.filter(({ id, status }) => id !== undefined && status !== "alive");
    const viewSum = sumOf(notAlive);
    const latest = [...notAlive].sort((a, b) => b.since - a.since).slice(0, notAliveMax);
    return {
      at,
      version,
      counters: { ...sources.counters() },
      alive: peers.length - notAlive.length,
      viewSum,
      ...(viewSum === request.viewSum
        ? {}
        : { notAlive: latest.map(({ id, status }) => [shortId(id!), status] as const) }),
      ...(this.#duplicateAt === undefined ? {} : { duplicateAt: this.#duplicateAt }),
      links: sources.links(),
      loopDelayMs: this.#delay.read(),
      processorWaitMs: processorWaitMs() ?? null,
      changes: [...this.#changes, ...this.#trifles]
        .sort((a, b) => a.at - b.at)
        .filter((change) => at - change.at <= request.lastMs)
        .map(({ at: then, type, peer, more }) => {
          const change = [Math.max(0, at - then), type, shortId(peer)] as const;
          return more === undefined ? change : [...change, more];
        }),
    };
  }

  #add(type: ChangeType, peer: PeerId | undefined, more?: ReportedChange[3], list = this.#changes): void {
    if (peer !== undefined)
      keep(list, { at: now(), type, peer, more }, list === this.#trifles ? triflesMax : changesMax);
  }
}

function keep(list: Change[], change: Change, most: number): void {
  list.push(change);
  if (list.length > most) list.shift();
}

/** Reads the request of another peer. Missing or invalid fields ask for everything. */
export function parseReportRequest(text: string): ReportRequest {
  const { lastMs, viewSum } = JSON.parse(text || "{}") as Partial<Record<keyof ReportRequest, unknown>>;
  return {
    lastMs: typeof lastMs === "number" ? lastMs : Number.POSITIVE_INFINITY,
    viewSum: typeof viewSum === "string" ? viewSum : "",
  };
}

function sumOf(peers: readonly PeerState[]): string {
  const lines = peers.map(({ id, status }) => `${id} ${status}`);
  return idOfText(lines.sort().join()).slice(0, 12);
}
