/** The interface through which tools, such as the admin endpoint, inspect and control a running peer. */

import type { Inspection } from "../../protocol/core/inspection.ts";
import type { Batch } from "../../protocol/core/model/batch.ts";
import type { Contact } from "../../protocol/core/model/identity.ts";
import type { Peer } from "../api/peer.ts";
import type { Wires } from "../net/faults/wires.ts";
import { now } from "../net/platform/clock.ts";
import { type PeerReport, type ReportedLink, type ReportRequest, shortId } from "./peer-report.ts";

/** The first arrival of a batch at one peer. */
export interface Arrival {
  readonly batch: Batch;
  /** Hops from its origin; 0 for the peer's own batches, and for classic messages that were first heard here. */
  readonly round: number;
  /** The neighbor that sent the batch; undefined for the peer's own batches, and those of classic peers. */
  readonly from: Contact | undefined;
}

/** The proof of identity on an encrypted link. */
export interface LinkProof {
  /**
   * The fingerprint of the secret. With certificates: the fingerprints of all authorities that were accepted at the
   * handshake.
   */
  readonly fingerprints: readonly string[];
  /** When the other side's certificate expires, in milliseconds since 1970; `Infinity` with a secret. */
  readonly expiresAt: number;
}

/** Hooks for code that watches a peer. They cost nothing when they are left out. */
export interface WatchOptions {
  /** The network paths to other peers and seeds in this process, which can be cut: see wires.ts. */
  readonly wires?: Wires | undefined;
  /** Called while the peer handles an input. Must be short, and must not call the peer. */
  readonly onArrival?: ((arrival: Arrival) => void) | undefined;
}

/** A running peer, for code that watches it. */
export interface PeerWatch {
  /** The port that the peer listens on. Others may reach it through a different port. */
  readonly port: number;
  /** When the peer was started, in milliseconds since 1970. */
  readonly epoch: number;
  readonly connections: number;
  /** Whether the event `joined` has happened. */
  readonly isJoined: boolean;
  /** The peer's events. They are never held back, and listeners added here don't count as application listeners. */
  readonly events: Pick<Peer, "on">;
  /** Whether the peer is closed, or has crashed. */
  readonly isEnded: boolean;
  /** Sends a warning to the peer's logger, or emits a process warning if there is no logger. */
  warn(message: string): void;
  /** Calls the listener when the peer has ended; at once if it has. Returns a function that removes the listener. */
  whenEnded(listener: () => void): () => void;
  /** Whether other machines can connect to the peer without encryption. */
  readonly isExposed: boolean;
  /** The accepted secrets, as in the peer's record. */
  readonly secrets: readonly string[];
  /** Number of refused connections since the start, by reason. */
  readonly refusals: ReadonlyMap<string, number>;
  /** Read access to the core's broadcast trees, history and tunables. */
  readonly inspection: Inspection;
  /** When the peer's certificate expires, in milliseconds since 1970; undefined without `tls`. */
  readonly certificateExpiresAt: number | undefined;
  /** Bytes that wait to be written to a neighbor; undefined for classic neighbors, and for other peers. */
  queuedBytes(neighbor: Contact["id"]): number | undefined;
  /** The proof of a neighbor's identity; undefined without encryption. */
  proofOf(neighbor: Contact["id"]): LinkProof | undefined;
  /** The peer's report about itself and its view: see {@link PeerReporter}. */
  report(request: ReportRequest): PeerReport;
  /** Stops the peer like SIGSTOP stops a process. Afterwards, only {@link thaw}, a crash or closing is allowed. */
  freeze(): void;
  /** Continues after {@link freeze}. */
  thaw(): void;
}

/** Maps each peer on a real port to its watch, because applications pass in only the peer. */
export const watches = new WeakMap<object, PeerWatch>();

/** Links to native neighbors, for the peer's report. Classic ones have no id. */
export function reportedLinks(peer: Peer, watch: PeerWatch): ReportedLink[] {
  const trees = watch.inspection.trees(now()).filter(({ isInUse }) => isInUse);
  return peer.neighbors().flatMap(({ id }) => {
    if (id === undefined) return [];
    const isEager = trees.some(({ eager }) => eager.some((contact) => contact.id === id));
    return [[shortId(id), linkSecurityOf(watch.proofOf(id)), isEager, watch.queuedBytes(id) ?? 0] as const];
  });
}

/** How a native link with this proof is secured. A secret never expires. */
export function linkSecurityOf(proof: LinkProof | undefined): ReportedLink[1] {
  if (proof === undefined) return "plain";
  return proof.expiresAt === Number.POSITIVE_INFINITY ? "secret" : "certificate";
}
