/**
 * Finds the network that two containers share. A container may be on several networks, in any order, but advertises
 * only one IP. No single IP may be reachable from all other containers, so each dialer picks an IP that it can reach.
 */
import { BlockList, isIP } from "node:net";
import type { NetworkInterfaceInfo } from "node:os";
import {
  type Address,
  canonicalIp,
  isLoopback,
  joinAddress,
  splitAddress,
} from "../../../protocol/core/model/address.ts";
import { knownInterfaces } from "./interfaces.ts";
import { isLocalIp, isOuter } from "./socket-address.ts";

/** A process on this machine that listens on all of `ips`, at the port of `address`. */
export interface MultihomedProcess {
  readonly address: Address;
  readonly ips?: readonly string[];
}

function outerInterfaces(): NetworkInterfaceInfo[] {
  return Object.values(knownInterfaces() ?? {}).flatMap((all) => all?.filter(isOuter) ?? []);
}

/** The IPs at which others may reach a server that listens on all interfaces. */
export function listeningIps(isIPv4Only: boolean): string[] {
  return outerInterfaces().flatMap(({ address, family }) =>
    isIPv4Only && family !== "IPv4" ? [] : (canonicalIp(address) ?? []),
  );
}

/**
 * The address to dial. If the given address belongs to one of these processes but is not on a shared network, that
 * process's address on a shared network replaces it.
 */
export function onSharedNetwork(address: Address, processes: () => readonly MultihomedProcess[]): Address {
  const { ip, port } = splitAddress(address);
  if (isLoopback(ip)) return address;
  const owner = processes().find((one) => splitAddress(one.address).port === port && one.ips?.includes(ip));
  const ips = owner?.ips ?? [];
  if (ips.length < 2) return address;
  const shared = [ip, ...ips].find((one) => isOnOwnSubnet(one) && !isLocalIp(one));
  return joinAddress(shared ?? ip, port) ?? address;
}

function isOnOwnSubnet(ip: string): boolean {
  const version = isIP(ip);
  const type = version === 6 ? "ipv6" : "ipv4";
  const subnets = new BlockList();
  for (const { address, cidr } of outerInterfaces())
    if (cidr && isIP(address) === version) subnets.addSubnet(address, Number(cidr.split("/")[1]), type);
  return version !== 0 && subnets.check(ip, type);
}
