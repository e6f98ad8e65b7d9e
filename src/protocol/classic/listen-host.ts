/**
 * Where a classic program listens by default. Its protocol admits everyone, so it opens its port to other machines
 * only if its seed list names one.
 */

import { type Address, splitAddress } from "../core/model/address.ts";
import { isLoopbackAddress } from "./loopback.ts";

/** The loopback IP for a peer with these seeds, or undefined for all interfaces. Seeds list the IP that it dials from. */
export function classicPeerHost(seeds: readonly Address[]): string | undefined {
  if (!seeds.every(isLoopbackAddress)) return undefined;
  return seeds[0]?.startsWith("[") ? "::1" : "127.0.0.1";
}

/** The loopback IP at which this list has the seed with this port, or undefined for all interfaces. */
export function classicSeedHost(seeds: readonly Address[], port: number): string | undefined {
  const host = classicPeerHost(seeds);
  const listed = seeds.map(splitAddress).find((seed) => seed.port === port && seed.ip !== "localhost");
  return host && (listed?.ip ?? host);
}
