import {
  ackDelayCapability,
  copiesCapability,
  historyCapability,
  peerCapabilities,
  relayCapability,
  sessionCapability,
  straightCapability,
  topicsCapability,
} from "./message.js";

/**
 * What another process supports, decoded from the capability bits of its hello.
 *
 * Consecutive releases must interoperate, so each use of a newer frame checks one of these fields first. The larger
 * fallbacks for older releases are in `src/compat/`.
 *
 * Specification: docs/internals/protocol/connections.md#1-hello
 */
export interface Capabilities {
  /**
   * Pooled connections, channels and direct fan-out. Without them, each link is a connection, and batches use trees.
   */
  readonly fanout: boolean;
  /** Watermarks and `catching-up`. Without them, a joining peer gets the inventory by sending an empty digest. */
  readonly watermarks: boolean;
  /** The frames that request and carry a full copy of the shared maps. Without them, a copy is sent as `entries`. */
  readonly mapCopies: boolean;
  /** Lists of live presence keys (`maps/roster.ts`). Without them, each deleted key needs a tombstone. */
  readonly rosters: boolean;
  /** Map digests that depend on an entry's key. */
  readonly saltedDigests: boolean;
  /** Map entries may be forwarded unverified. Without this, an invalid signature is the sender's fault. */
  readonly unverifiedEntries: boolean;
  /** Reachability tests, reverse dials and relayed connections. */
  readonly natTraversal: boolean;
  /** The topic table, and the forwarding of direct batches. A peer whose directory has only neighbors lacks it too. */
  readonly topicTable: boolean;
  /** Direct messages without opening a channel, payload slicing, fragment acks, and message metadata as a field. */
  readonly sessions: boolean;
  /** Acks that state how long the receiver has delayed them. */
  readonly timedAcks: boolean;
}

/** One shared object for each combination of known bits. */
const decoded = new Map<number, Capabilities>();

/** The capabilities in a hello, or those of a neighbor. Unknown bits are ignored. */
export function capabilitiesOf({ capabilities = 0 }: { readonly capabilities?: number }): Capabilities {
  const bits = capabilities & peerCapabilities;
  let result = decoded.get(bits);
  if (result === undefined) {
    result = {
      fanout: (bits & straightCapability) !== 0,
      watermarks: (bits & historyCapability) !== 0,
      mapCopies: (bits & copiesCapability) !== 0,
      rosters: (bits & copiesCapability) !== 0,
      saltedDigests: (bits & copiesCapability) !== 0,
      unverifiedEntries: (bits & copiesCapability) !== 0,
      natTraversal: (bits & relayCapability) !== 0,
      topicTable: (bits & topicsCapability) !== 0,
      sessions: (bits & sessionCapability) !== 0,
      timedAcks: (bits & ackDelayCapability) !== 0,
    };
    decoded.set(bits, result);
  }
  return result;
}
