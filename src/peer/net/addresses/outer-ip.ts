/** Tells connections to other machines from those within this one. */

import { canonicalIp, isLoopback } from "../../../protocol/core/model/address.ts";
import { now } from "../platform/clock.ts";
import { knownInterfaces } from "./interfaces.ts";

/** A seed accepts thousands of connections a second, and listing the interfaces for each would slow it down. */
const ownIpsLifeMs = 1_000;

let ownIps = new Set<string | undefined>();
let ownIpsUntil = Number.NEGATIVE_INFINITY;

/** The IP of this side of a connection. Undefined if the other side is on this machine too, or the socket is closed. */
export function outerIpOf(socket: {
  readonly localAddress?: string | undefined;
  readonly remoteAddress?: string | undefined;
}): string | undefined {
  const remoteIp = canonicalIp(socket.remoteAddress ?? "");
  if (remoteIp === undefined || isLoopback(remoteIp)) return undefined;
  if (now() >= ownIpsUntil) {
    const all = Object.values(knownInterfaces() ?? {}).flatMap((addresses) => addresses ?? []);
    ownIps = new Set(all.map(({ address }) => canonicalIp(address)));
    ownIpsUntil = now() + ownIpsLifeMs;
  }
  const localIp = canonicalIp(socket.localAddress ?? "");
  return remoteIp === localIp || ownIps.has(remoteIp) ? undefined : localIp;
}
