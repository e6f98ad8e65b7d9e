/**
 * Keepalive and map replication both send probes on a neighbor's link. The range of a nonce shows whose probe it is.
 *
 * Specification: docs/internals/protocol/connections.md, "Keepalive".
 */

/** Keepalive numbers its probes from 1 to this, and then wraps around. A round-robin probe adds this to its number. */
export const noncesMax = 0x1fff_ffff;

/** The replication streams of the shared maps number their probes from here on. */
export const streamNonceMin = 2 ** 30;

/** Whether a probe announces its sender's next turn, a round later. */
export function isRoundRobinNonce(nonce: number): boolean {
  return nonce > noncesMax && nonce <= 2 * noncesMax;
}
