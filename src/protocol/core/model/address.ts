/**
 * The address of a peer or a seed: `ip:port`, in one canonical spelling, so that it can be the key of a map.
 *
 * An address is not an identity: a peer that restarts elsewhere is the same peer at another address.
 */

declare const addressBrand: unique symbol;

/**
 * A canonical `host:port`: dotted IPv4 (`127.0.0.1:5001`), bracketed IPv6 (`[::1]:5001`) or a lower-case host name
 * (`seed-1.example:5001`). The port is 1–65535 without leading zeros. Only {@link parseAddress} and {@link joinAddress}
 * make addresses.
 */
export type Address = string & { readonly [addressBrand]: true };

/** The parts of an {@link Address}. */
export interface AddressParts {
  /** IPv4, IPv6 without brackets, or a host name. */
  readonly ip: string;
  /** 1–65535. */
  readonly port: number;
}

const ipv4Pattern = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!$)|$)){4}$/;
// A name of digits alone is invalid: it would be taken for a timestamp, or for the beginning of an IPv4 address.
// The root dot must not make a name valid, because the wire drops it, and other peers would refuse what remains.
const hostNamePattern =
  /^(?=.{1,253}$)(?=.*[a-z_-])(?!.*\.\d+\.?$)[a-z0-9_](?:[a-z0-9_-]{0,62})(?:\.[a-z0-9_][a-z0-9_-]{0,62})*\.?$/;
const portPattern = /^[1-9]\d{0,4}$/;

/** Whether the text is a dotted IPv4 address without leading zeros. */
export function isIPv4(text: string): boolean {
  return ipv4Pattern.test(text);
}

/**
 * Reads `ip:port`, `[ipv6]:port` or `name:port`; undefined for any other text. Does not ignore white space. A name
 * keeps its root dot, which tells the resolver to try no search domains.
 */
export function parseAddress(text: string): Address | undefined {
  const address = parseWireAddress(text);
  return text.includes(".:") ? (address?.replace(":", ".:") as Address | undefined) : address;
}

/**
 * Like {@link parseAddress}, for an address that a person has written. Its port may have leading zeros, except after
 * IPv6 without brackets, where such a number is more likely the last group of an address without a port.
 */
export function parseConfiguredAddress(text: string): Address | undefined {
  return parseAddress(text.replace(/^([^:]*|\[.*\]):0+/, "$1:"));
}

/** Like {@link parseAddress}, but drops a name's trailing dot, so that an address has only one spelling on the wire. */
export function parseWireAddress(text: string): Address | undefined {
  const colon = text.lastIndexOf(":");
  if (colon <= 0) return undefined;
  const portText = text.slice(colon + 1);
  if (!portPattern.test(portText)) return undefined;
  return joinAddress(text.slice(0, colon), Number(portText));
}

/**
 * Joins an IP (IPv6 with or without brackets) or a host name with a port; undefined if either is invalid. An IPv4
 * address mapped into IPv6 (`::ffff:10.0.0.1`, RFC 4291 §2.5.5.2) becomes plain IPv4: dual-stack sockets report the
 * mapped form, and one peer must not have two addresses.
 */
export function joinAddress(ip: string, port: number): Address | undefined {
  if (!Number.isInteger(port) || port < 1 || port > 65_535) return undefined;
  const host = canonicalIp(ip);
  if (host === undefined) return undefined;
  // Addresses are kept for each member. In V8, a concatenation would also keep its parts.
  return [host.includes(":") ? `[${host}]` : host, port].join(":") as Address;
}

/** The IP (without brackets) or host name of an address, and its port. */
export function splitAddress(address: Address): AddressParts {
  const colon = address.lastIndexOf(":");
  const host = address.slice(0, colon);
  return { ip: host.startsWith("[") ? host.slice(1, -1) : host, port: Number(address.slice(colon + 1)) };
}

/** The same port on another IP or host name; undefined if that is invalid. */
export function withIp(address: Address, ip: string): Address | undefined {
  return joinAddress(ip, splitAddress(address).port);
}

/** Whether the IP is `0.0.0.0` or `::`. A process can listen there, but it cannot be dialed. */
export function isWildcard(address: Address): boolean {
  return address.startsWith("0.0.0.0:") || address.startsWith("[::]:");
}

/** Whether a host is this machine's loopback: 127.0.0.0/8, `::1` or `localhost`. Does not resolve other names. */
export function isLoopback(host: string): boolean {
  const ip = canonicalIp(host) ?? "";
  return ip === "localhost" || ip === "::1" || (isIPv4(ip) && ip.startsWith("127."));
}

/** Whether two addresses are on the same machine. Names are not resolved, so false negatives are possible. */
export function isSameHost(one: Address, other: Address): boolean {
  const [ip, otherIp] = [splitAddress(one).ip, splitAddress(other).ip];
  return ip === otherIp || (isLoopback(ip) && isLoopback(otherIp));
}

/** Whether a canonical IP is valid only on one link: 169.254.0.0/16 or fe80::/10. */
export function isLinkLocal(ip: string): boolean {
  return isIPv4(ip) ? ip.startsWith("169.254.") : /^fe[89ab][0-9a-f]:/.test(ip);
}

/**
 * The canonical spelling of an IP or host name; undefined for any other text. IPv6 is compressed (RFC 5952), or becomes
 * IPv4 if it is mapped. Names are in lower case, without the root dot.
 */
export function canonicalIp(text: string): string | undefined {
  const bare = text.startsWith("[") && text.endsWith("]") ? text.slice(1, -1) : text;
  // Accept IPv4 in brackets, so that one template such as `[$(POD_IP)]:7946` serves both families.
  if (isIPv4(bare)) return bare;
  if (bare.includes(":")) return canonicalIPv6(bare);
  const name = text.toLowerCase();
  return hostNamePattern.test(name) ? name.replace(/\.$/, "") : undefined;
}

/**
 * Normalizes IPv6 with the URL parser, whose output follows RFC 5952. The parser writes an IPv4-mapped address in hex,
 * so that case is converted here.
 */
function canonicalIPv6(text: string): string | undefined {
  const url = `http://[${text}]`;
  // Check the characters first, because the URL parser accepts more than a host, and skips tabs and line breaks.
  if (!/^[0-9a-f:.]{2,45}$/i.test(text) || !URL.canParse(url)) return undefined;
  const ip = new URL(url).hostname.slice(1, -1);
  const mapped = /^::ffff:(\w+):(\w+)$/.exec(ip);
  if (mapped === null) return ip;
  const groups = mapped.slice(1).map((group) => Number.parseInt(group, 16));
  return groups.flatMap((group) => [group >> 8, group & 255]).join(".");
}
