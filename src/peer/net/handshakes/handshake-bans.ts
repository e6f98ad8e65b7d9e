/** Refuses TLS handshakes from an IP for the rest of a second, once too many of its handshakes have failed. */

/**
 * Limit of failed handshakes per second and IP. A handshake costs this process a few milliseconds, which is more than
 * it costs an attacker.
 */
const failuresMax = 20;
const windowMs = 1_000;
/**
 * The most member IPs that are remembered, which matches the default connection limit. Beyond it, the IP that
 * authenticated least recently is forgotten.
 */
const memberIpsMax = 4_096;

/**
 * How a handshake has failed. `abandoned` means that the other side hung up or fell silent. Members do that under
 * overload, so it is ignored for their IPs. For other IPs it counts, or an attacker could force unlimited signing.
 */
export type HandshakeFailure = "rejected" | "abandoned";

/** Counts one port's failed handshakes in fixed windows of a second. A ban ends with its window. */
export class HandshakeBans {
  readonly #failures = new Map<string, Record<HandshakeFailure, number>>();
  readonly #memberIps = new Set<string>();
  #windowEnd = 0;

  isBanned(ip: string, now: number): boolean {
    if (now >= this.#windowEnd) {
      this.#failures.clear();
      this.#windowEnd = now + windowMs;
    }
    const { rejected = 0, abandoned = 0 } = this.#failures.get(ip) ?? {};
    return rejected + (this.#memberIps.has(ip) ? 0 : abandoned) >= failuresMax;
  }

  /** Counts a failure. @returns whether a ban begins with it */
  failed(ip: string, failure: HandshakeFailure, now: number): boolean {
    const wasBanned = this.isBanned(ip, now);
    const counts = this.#failures.getOrInsert(ip, { rejected: 0, abandoned: 0 });
    counts[failure]++;
    return !wasBanned && this.isBanned(ip, now);
  }

  /** A member has completed a handshake from this IP. */
  onAuthenticated(ip: string): void {
    this.#memberIps.delete(ip);
    this.#memberIps.add(ip);
    if (this.#memberIps.size <= memberIpsMax) return;
    const [oldest] = this.#memberIps;
    this.#memberIps.delete(oldest!);
  }
}
