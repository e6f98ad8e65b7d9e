/** The smallest networks that experiments can use. */

/** A single peer has no other peer to send to. */
export const leastNetwork = 2;

/** The smallest network with survivors after a share of it has crashed. */
export function leastWithSurvivors(share: number): number {
  let peers = leastNetwork;
  while (Math.round(peers * share) === peers) peers++;
  return peers;
}
