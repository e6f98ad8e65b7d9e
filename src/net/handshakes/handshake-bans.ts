/** Which IPs get no further TLS handshake in this second, because too many of theirs have failed. */

/** Limit of failed handshakes a second, by IP. Each costs this process some milliseconds, but a stranger less. */
const failuresMax = 20;
const windowMs = 1_000;
/** As many as the default limit of connections. Beyond it, the IP with the oldest proof is forgotten. */
const memberIpsMax = 4_096;

/**
 * How a handshake has failed. `abandoned`: the other side hung up or fell silent, as members do under overload. That
 * counts only for an IP from which no member has connected, or a stranger could have this process sign without limit.
 */
export type HandshakeFailure = "rejected" | "abandoned";

/** The failed handshakes of one port. */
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
    const counts = this.#failures.get(ip) ?? { rejected: 0, abandoned: 0 };
    counts[failure]++;
    this.#failures.set(ip, counts);
    return !wasBanned && this.isBanned(ip, now);
  }

  /** A member has completed a handshake from this IP. */
  proven(ip: string): void {
    this.#memberIps.delete(ip);
    this.#memberIps.add(ip);
    if (this.#memberIps.size <= memberIpsMax) return;
    const [oldest] = this.#memberIps;
    this.#memberIps.delete(oldest!);
  }
}
