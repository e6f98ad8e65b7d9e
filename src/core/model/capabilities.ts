import {
  ackDelayCapability,
  heartbeatCapability,
  lateCapability,
  peerCapabilities,
  sessionCapability,
  straightCapability,
  topicsCapability,
  zoneRelaysCapability,
} from "./message.js";

/**
 * What another process supports, decoded from the capability bits of its hello. The bits that every peer since release
 * 0.4 sets have no field, because the driver refuses older peers.
 *
 * Specification: docs/internals/protocol/connections.md#1-hello
 */
export interface Capabilities {
  /** Whether the process is a peer. Seeds and diagnostic tools also say hello, but receive no bulk data. */
  readonly isPeer: boolean;
  /** Whether the process keeps the connection open, and accepts channels on it. */
  readonly pooling: boolean;
  /**
   * Support for the topic table, and for the forwarding of direct batches. A peer whose member list has only neighbors
   * lacks both.
   */
  readonly topicTable: boolean;
  /** Support for acks that state how long the receiver has delayed them. Releases 0.4 and 0.5 lack them. */
  readonly timedAcks: boolean;
  /** Support for reports of late frames. Releases up to 1.0 lack it. */
  readonly lateReports: boolean;
  /** Whether the process can be a zone relay, or get batches through one. That needs a zone and release 1.1. */
  readonly zoneRelays: boolean;
  /** Support for heartbeats. Releases up to 1.0 lack it. */
  readonly heartbeats: boolean;
}

/** One shared object for each combination of known bits. */
const decoded = new Map<number, Capabilities>();

/** The capabilities in a hello, or those of a neighbor. Unknown bits are ignored. */
export function capabilitiesOf({ capabilities = 0 }: { readonly capabilities?: number }): Capabilities {
  const bits = capabilities & (peerCapabilities | zoneRelaysCapability);
  let result = decoded.get(bits);
  if (result === undefined) {
    result = {
      isPeer: (bits & sessionCapability) !== 0,
      pooling: (bits & straightCapability) !== 0,
      topicTable: (bits & topicsCapability) !== 0,
      timedAcks: (bits & ackDelayCapability) !== 0,
      lateReports: (bits & lateCapability) !== 0,
      zoneRelays: (bits & zoneRelaysCapability) !== 0,
      heartbeats: (bits & heartbeatCapability) !== 0,
    };
    decoded.set(bits, result);
  }
  return result;
}
