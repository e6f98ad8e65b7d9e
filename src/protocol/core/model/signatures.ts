/**
 * Peers forward each other's records, accusations and messages, so the connection does not prove who wrote them. In a
 * network with a secret, each peer therefore signs its own, and no member can impersonate another.
 *
 * The driver makes the signatures: see `net/security/`. `wiring/batch-verifier.ts` checks batches as they arrive.
 */
import type { Batch } from "./batch.ts";
import type { Direct, Entry, TopicPage } from "./message.ts";
import type { Accusation, PeerRecord } from "./record.ts";

/** Data that other peers forward on behalf of its author, and that therefore needs a signature. */
export type Statement = PeerRecord | Accusation | Batch | Direct | Entry | TopicPage;

/**
 * The result of a check. `ignored`: the statement may be true but lacks proof, for example if its origin has no secret
 * yet. `forged`: the neighbor that passed it on is an attacker.
 */
export type Verdict = "believed" | "ignored" | "forged";

/** Signs a peer's own statements, and checks those of others. */
export interface Signatures {
  /** Whether `sign` and `verify` do anything, and so take time. Default: false. */
  readonly isSigning?: boolean;
  /** Adds the signature to one of this peer's own statements. */
  sign<Own extends Statement>(statement: Own): Own;
  /**
   * Encodes a batch that needs no signature, into memory that is recycled. If this method exists, `sign` also returns
   * batches in encoded form. The simulator has none, because it passes batches on as objects.
   */
  seal?(batch: Batch): Batch;
  /** Verifies a statement. That takes a tenth of a millisecond, so cheaper checks should come first. */
  verify(statement: Statement): Verdict;
}

/** For networks without a secret: nothing is signed, and everything is accepted. */
export const noSignatures: Signatures = {
  sign: (statement) => statement,
  verify: () => "believed",
};
