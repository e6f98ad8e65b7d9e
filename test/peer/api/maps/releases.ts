/** Processes whose code has a default for the key `limit`. */
import type { Peer } from "../../../../src/peer/api/peer.ts";
import type { TestNetwork } from "../../../../src/sim/test-network.ts";

export const limitAt = (peer: Peer) => peer.latest("settings").get("limit")?.text();

/** Starts a process whose code has this default, or none. */
export function release(network: TestNetwork, limit: string | undefined, dataDir?: string): Peer {
  const peer = network.addPeer({ dataDir });
  if (limit !== undefined) peer.latest("settings").setDefault("limit", limit);
  return peer;
}
