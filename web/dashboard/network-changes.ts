import type { NetworkAnswer, NetworkPeer, StreamEvent } from "../../src/operate/http/schemas.ts";

/**
 * Applies an event to the state of a network, so that the page shows it at once. The next answer of the endpoint brings
 * the rest. Returns the same object if nothing changes.
 */
export function changedBy(network: NetworkAnswer, event: StreamEvent): NetworkAnswer {
  switch (event.type) {
    case "killed":
    case "left":
      return withPeer(network, event.peer.name, { status: event.type, endedAt: event.at });
    case "frozen":
      return withPeer(network, event.peer.name, { status: "frozen" });
    case "thawed":
      return withPeer(network, event.peer.name, { status: "joined" });
    case "mourned":
      return withPeer(network, event.peer.name, { liveness: { type: "dead", by: null, of: null } });
    case "partitioned":
      return { ...network, isPartitioned: true };
    case "healed":
      return { ...network, isPartitioned: false, cuts: [] };
    default:
      return network;
  }
}

function withPeer(network: NetworkAnswer, name: string | null, change: Partial<NetworkPeer>): NetworkAnswer {
  const peers = network.peers.map((peer) => (peer.name === name ? { ...peer, ...change } : peer));
  return { ...network, peers };
}
