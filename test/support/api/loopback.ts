/** Peers of one network, on real sockets in the test's own process. They are closed when the test ends. */
import { createPeer, type Peer, type PeerOptions } from "../../../src/index.ts";
import { closedAtEnd } from "../cleanup.ts";

/** The options of a peer without a secret, for tests that speak to it in raw frames, or read its traffic. */
export const plain = { insecure: true, listen: { host: "127.0.0.1" } } as const;

export async function startTestPeer(options: PeerOptions): Promise<Peer> {
  return closedAtEnd(await createPeer(options));
}

/** Peers that all know each other. */
export async function linkedPeers(count: number, options: PeerOptions = {}): Promise<Peer[]> {
  const first = await startTestPeer({ ...options, listen: { host: "127.0.0.1" } });
  const others = Array.from({ length: count - 1 }, () => startTestPeer({ ...options, peers: [first.address] }));
  const peers = [first, ...(await Promise.all(others))];
  await Promise.all(peers.map((peer) => peer.ready({ atLeast: count })));
  return peers;
}

/** Subscribes each peer. The list counts the messages of each, as they come. */
export function countHeard(peers: readonly Peer[], topic: string): number[] {
  const heard = peers.map(() => 0);
  for (const [index, peer] of peers.entries()) {
    void (async () => {
      for await (const _message of peer.subscribe(topic)) heard[index]!++;
    })();
  }
  return heard;
}
