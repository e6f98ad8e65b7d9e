/** Translates between sockets and the core: addresses and errors. */

import { isIP, type Server } from "node:net";
import type { NetworkInterfaceInfo } from "node:os";
import type { DownReason } from "../../../protocol/core/effects.ts";
import { type Address, canonicalIp, isWildcard, joinAddress } from "../../../protocol/core/model/address.ts";
import { isDenial } from "../platform/permissions.ts";
import { knownInterfaces } from "./interfaces.ts";

/** Address of the other side; undefined if the socket is closed already. */
export function remoteAddress(socket: {
  readonly remoteAddress?: string | undefined;
  readonly remotePort?: number | undefined;
}): Address | undefined {
  const { remoteAddress: ip, remotePort: port } = socket;
  if (ip === undefined || port === undefined) return undefined;
  // A link-local IPv6 address contains the name of its interface (fe80::1%eth0), which means nothing on other machines.
  return joinAddress(ip.replace(/%.*$/, ""), port);
}

/**
 * An IP of this machine that others can probably reach: IPv4 if there is one, otherwise IPv6, otherwise loopback.
 * Link-local addresses are skipped: in IPv6 they need the interface's name, and clouds give IPv4 ones to machines that
 * have only IPv6. Bridges to containers come last.
 */
export function likelyIp(): string {
  const interfaces = knownInterfaces() ?? {};
  const addresses = Object.values(interfaces).flatMap((all) => all ?? []);
  const outer = addresses.filter(isOuter);
  const real = outer.filter(({ address }) => !isBridgeIp(address, interfaces));
  const best = real.length > 0 ? real : outer;
  return (best.find(({ family }) => family === "IPv4") ?? best[0])?.address ?? "127.0.0.1";
}

/** Whether an IP is neither loopback nor link-local. */
export function isOuter({ internal, address }: NetworkInterfaceInfo): boolean {
  return !internal && !/^(169\.254\.|fe[89ab])/i.test(address);
}

/**
 * The interfaces that Docker, Podman, libvirt, LXC and Kubernetes make. They lead only to this machine's own guests.
 */
const bridgeName = /^(docker|br-[0-9a-f]{12}$|podman|cni|virbr|lx[cd]br|kube-)/;

/** Whether an IP of this machine is on a bridge to its own guests. Many machines have the same IP there. */
export function isBridgeIp(ip: string, interfaces = knownInterfaces() ?? {}): boolean {
  return Object.entries(interfaces).some(
    ([name, all]) => bridgeName.test(name) && all?.some((one) => one.address === ip),
  );
}

/** Whether listening on this host binds all interfaces. */
export function isEverywhere(host: string | undefined): boolean {
  return host === undefined || ["0.0.0.0", "::", undefined].includes(canonicalIp(host));
}

/** Whether the IP belongs to this machine, so that connections can be made from it. */
export function isLocalIp(ip: string): boolean {
  const wanted = canonicalIp(ip);
  for (const addresses of Object.values(knownInterfaces() ?? {})) {
    for (const { address } of addresses ?? []) if (canonicalIp(address.replace(/%.*$/, "")) === wanted) return true;
  }
  return wanted?.startsWith("127.") ?? false;
}

/** Whether a dial to this IP and port leads back to the server that listens here. */
export function leadsBack(bound: ReturnType<Server["address"]>, ip: string, port: number): boolean {
  if (typeof bound !== "object" || bound === null || bound.port !== port) return false;
  const own = joinAddress(bound.address, port)!;
  return isWildcard(own) ? isLocalIp(ip) : own === joinAddress(ip, port);
}

/**
 * Translates a system error into the core's reason for a failed link. `local` means that the problem is on this
 * machine.
 */
export function downReasonOf(error: NodeJS.ErrnoException): DownReason {
  if (isDenial(error)) return "local";
  switch (error.code) {
    case "ECONNREFUSED":
      return "refused";
    case "EMFILE":
    case "ENFILE":
    case "ENOBUFS":
    case "ENOMEM":
    case "EAGAIN":
    case "EADDRNOTAVAIL":
      return "local";
    case "ETIMEDOUT":
      return "timeout";
    case "ECONNRESET":
    case "EPIPE":
    case "ECONNABORTED":
      return "reset";
    default:
      // The other side refuses the handshake, or does not encrypt.
      return error.code?.startsWith("ERR_SSL_") ? "untrusted" : "unreachable";
  }
}

/** The option that dials from a local IP, if it has the same IP version as the target. */
export function localAddressFor(ip: string, localIp: string | undefined): { readonly localAddress?: string } {
  if (localIp === undefined || (isIP(ip) !== 0 && isIP(ip) !== isIP(localIp))) return {};
  return { localAddress: localIp };
}

/** The default advertised address for a listen host and port. */
export function ownAddress(host: string | undefined, port: number): Address {
  const bound = host === undefined ? undefined : joinAddress(host, port);
  if (bound !== undefined && !isWildcard(bound)) return bound;
  // Peers pass this address on to other machines, so avoid loopback even if all configured addresses are local.
  return joinAddress(likelyIp(), port)!;
}
