/** The kernel's retry intervals and timeouts, modeled on Linux. */

/** First retransmission timeout (Linux's TCP_RTO_MIN). Each later one is twice as long. */
export const retransmitFirstMs = 200;
/** A link breaks after this many lost transmissions in a row. */
export const lossesMax = 6;
/** Time after which a dial, or a link without progress, is given up. */
export const giveUpMs = 120_000;
/** The idle time before a keepalive probe, as the real driver sets it. */
export const keepAliveMs = 20_000;
const synRetriesMs = [1_000, 3_000, 7_000, 15_000, 31_000, 63_000, giveUpMs];

/** Time of the next SYN of a dial. Both times are milliseconds since the start of the dial. */
export function synAfter(elapsedMs: number): number {
  return synRetriesMs.find((afterMs) => afterMs > elapsedMs) ?? elapsedMs + 1;
}
