import { vi } from "vitest";
import type { Peer, TestNetwork, TestPeerOptions } from "../../../../src/index.ts";
import { PeerServices } from "../../../../src/peer/api/peer-services.ts";

/** Adds a virtual peer, and collects the warnings that a real one would print. */
export function peerWithWarnings(network: TestNetwork, options?: TestPeerOptions): [Peer, string[]] {
  const start = vi.spyOn(PeerServices.prototype, "start");
  const peer = network.addPeer(options);
  const warnings: string[] = [];
  (start.mock.contexts[0] as PeerServices).warn = (message) => void warnings.push(message);
  start.mockRestore();
  return [peer, warnings];
}
