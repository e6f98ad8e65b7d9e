/**
 * Resolves a name to the addresses of other processes, leaving out this process's own address.
 *
 * All peers of a service may be started with the same name, such as that of a headless service in Kubernetes. The
 * system's resolver sorts the nearest address first, which is the caller's own. Without this file, each peer would dial
 * itself.
 */
import type { LookupFunction } from "node:net";
import { type Random, sample } from "../../../protocol/core/random.ts";
import { sharedLookup } from "./shared-lookup.ts";

/**
 * A `lookup` for `socket.connect`. It shuffles the addresses, so that peers that start together don't all dial the same
 * one.
 *
 * @param isOwn - whether a dial to this IP leads back to this process
 * @param found - called with all IPs, if there are several
 */
export function lookupOthers(
  port: number,
  random: Random,
  isOwn: (ip: string) => boolean,
  found: (ips: readonly string[]) => void,
): LookupFunction {
  return sharedLookup(port, (all, name) => {
    const others = sample(random, all, all.length).filter(({ address }) => !isOwn(address));
    if (others.length === 0) {
      throw Object.assign(new Error(`${name} resolves only to this process`), { code: "ENOTFOUND" });
    }
    // Call back outside of the lookup's promise, or an exception in the core would be reported as a failed dial.
    if (others.length > 1) queueMicrotask(() => found(others.map(({ address }) => address)));
    return others;
  });
}
