/**
 * A peer that reaches its seed at 127.0.0.1 is listed under that IP, and calls itself by it. On another machine, the
 * address would lead to the wrong place. So a loopback address that crosses machines gets the IP at which the two
 * machines are connected.
 *
 * That applies to a seed's list and to a connect request. The receiver replaces the address too, because the sender may
 * be an original program. Nothing is replaced within one machine, where a peer may listen only on loopback.
 */

import { type Address, withIp } from "../core/model/address.ts";

/** Like `isLoopback`, but fast enough for whole lists, because an address is canonical already. */
export function isLoopbackAddress(address: Address): boolean {
  return /^(?:127\.[\d.]+|\[::1\]|localhost):/.test(address);
}

/** An address of the machine at `machineIp`, as another machine must dial it. */
export function fromOutside(address: Address, machineIp: string): Address {
  return isLoopbackAddress(address) ? withIp(address, machineIp)! : address;
}

/**
 * The list of a seed at `seedIp`, for an asker on another machine. The asker stays last. The new addresses may be
 * longer, so the first ones are left out if the text would exceed `maxBytes`.
 */
export function listFromOutside(peers: readonly Address[], seedIp: string, maxBytes: number): readonly Address[] {
  if (!peers.some(isLoopbackAddress)) return peers;
  const list = [...new Set(peers.slice(0, -1).map((peer) => fromOutside(peer, seedIp))), peers.at(-1)!];
  let bytes = list.join(",").length;
  let first = 0;
  while (bytes > maxBytes) bytes -= list[first++]!.length + 1;
  return list.slice(first);
}
