import type { PeerId } from "./identity.ts";
import type { Summary } from "./message.ts";
import type { Accusation, PeerRecord, PeerStatus } from "./record.ts";

/** What other components read from the member list. */
export interface Members {
  /**
   * How many peers could accuse a suspect. It is 1 if member lists hold only neighbors, because each peer then decides
   * alone.
   */
  readonly possibleAccusers: number;
  /** Number of peers that are alive or suspect. */
  readonly present: number;
  /** Whether more peers are present than {@link mediumNetworkMax}. */
  readonly isLarge: boolean;
  /** The digest of the member list, as a frame. */
  readonly summary: Summary;
  get(id: PeerId): PeerRecord | undefined;
  /** All records, those of ended peers included. */
  records(): Iterable<PeerRecord>;
  /** Undefined for an unknown peer. */
  statusOf(id: PeerId): PeerStatus | undefined;
  /** Whether a peer is alive or suspect. */
  isPresent(id: PeerId): boolean;
  /** The accusations behind a suspicion or a death. */
  accusationsOf(id: PeerId): readonly Accusation[];
  /** The next record in an endless cycle over all peers, dead and left ones included. Undefined if there is none. */
  next(): PeerRecord | undefined;
}

/**
 * In a network of up to this many peers, connections stay open and dials are not rate-limited. The handshakes of all 78
 * connections take a quarter of a second of CPU time.
 */
export const smallNetworkMax = 13;

/**
 * A network with more peers than this is *large*. Work that grows with the number of peers then dominates a peer's CPU
 * time, so it is done only where it is needed.
 */
export const mediumNetworkMax = 32;

/** Lets a test reach the rules of large networks with a few peers. It is not a setting for applications. */
export interface SizeOverride {
  /** Replaces {@link mediumNetworkMax}. */
  readonly mediumNetworkMax?: number;
}
