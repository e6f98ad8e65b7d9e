// What both kinds of networks count. Each payload begins with its number, and publishers take the numbers in turns.

/** Time after which missing messages count as lost. */
export const drainLimitMs = 40_000;

export function payloadOf(number, bytes) {
  const payload = new Uint8Array(bytes);
  for (let i = 0; i < 4; i++) payload[i] = number >>> (8 * i);
  return payload;
}

export function numberOf(payload) {
  return (payload[0] | (payload[1] << 8) | (payload[2] << 16) | (payload[3] << 24)) >>> 0;
}

/** Memory in use after garbage collection. */
export async function memory() {
  // The second collection is needed because closed objects hold memory until their callbacks have run.
  for (let i = 0; i < 2; i++) {
    globalThis.gc();
    await new Promise(setImmediate);
  }
  const { heapUsed, external, rss } = process.memoryUsage();
  return { usedBytes: heapUsed + external, rssBytes: rss };
}

/** User and system time of this process. */
export function cpuMs() {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

/** The sum; null if a system does not count this. */
export function sum(counts) {
  return counts.includes(null) ? null : counts.reduce((all, count) => all + count, 0);
}
