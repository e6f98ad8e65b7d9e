import type { Moment } from "./live-network.ts";

/** One or two sentences about what has become of the reader's latest action. */
export function captionOf({ subject, peers, seeds }: Moment): string {
  if (subject === undefined) return "Each peer passes a message on to its neighbors, once. Select a peer to kill it.";
  const { name, misses, witness, isReported } = subject;
  const { isKilled, neighbors } = peers.find((peer) => peer.name === name)!;
  if (!isKilled) {
    return neighbors.length === 0
      ? `Peer ${name} registers with two seeds, and asks the peers on their lists for links.`
      : `Peer ${name} is back, and has neighbors again.`;
  }
  if (!seeds.some(({ list }) => list.includes(name))) {
    return isReported
      ? `Peer ${witness} has reported a Dead Node, and the seeds have removed peer ${name}.`
      : `No seed lists peer ${name} any more.`;
  }
  if (isReported) return `After three missed replies, peer ${witness} reports a Dead Node to the seeds.`;
  if (misses > 0) return `Peer ${witness} tests peer ${name}, and has missed ${misses} of 3 replies.`;
  return `Peer ${name} is dead, but nobody knows yet.`;
}
