/** Parsers for the values of options. Each one returns the value, or throws an error that says what was expected. */
import { InvalidArgumentError } from "commander";
import ms from "ms";
import { HearsayError } from "../../../peer/api/errors.ts";
import { isServiceName, maxServiceBytes } from "../../../peer/api/service.ts";
import { checkTopic, topicBytesMax } from "../../../peer/api/topics/topic.ts";
import { type Address, canonicalIp, isWildcard, parseConfiguredAddress } from "../../../protocol/core/model/address.ts";
import { type Tags, tagsFault } from "../../../protocol/core/model/record.ts";
import { maxNetworkBytes, readAdvertised, readListenPlace } from "../../../runtime/environment.ts";
import type { HttpAddress } from "./http-options.ts";

/** A port, or 0 for any free port. Undefined if the text is not a port. */
export function readPort(text: string): number | undefined {
  return /^\d{1,5}$/.test(text) && Number(text) <= 65_535 ? Number(text) : undefined;
}

/** Parses `--port`: 0 to 65535. */
export function portValue(text: string): number {
  const port = readPort(text);
  if (port === undefined) throw new InvalidArgumentError("A port is a number from 0 (any free port) to 65535.");
  return port;
}

/** Parses `--base-port`: 1 to 65535. */
export function basePortValue(text: string): number {
  const port = readPort(text);
  if (port === undefined || port === 0) throw new InvalidArgumentError("A port is a number from 1 to 65535.");
  return port;
}

/** Parses whole numbers from `min` to `max`. */
export function countValue(min: number, max: number): (text: string) => number {
  return (text) => {
    const count = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
    if (!(count >= min && count <= max))
      throw new InvalidArgumentError(`Expected a whole number from ${min} to ${max}.`);
    return count;
  };
}

/** Parses several whole numbers, separated by commas. */
export function countsValue(min: number, max: number): (text: string) => readonly number[] {
  const count = countValue(min, max);
  return (text) => [...new Set(text.split(",").map((part) => count(part.trim())))];
}

/** Parses a time with its unit, such as `250ms`, `5s`, `1.5m` or `1m30s`. Returns milliseconds. */
export function durationValue(minMs: number, maxMs: number): (text: string) => number {
  return (text) => {
    const duration = readDuration(text);
    if (duration < minMs || duration > maxMs) {
      throw new InvalidArgumentError(`Expected a time from ${ms(minMs)} to ${ms(maxMs)}.`);
    }
    return Math.round(duration);
  };
}

/**
 * The units must go from largest to smallest, as in `1m30s`. Any other order is probably a typing error. `parse-duration`
 * refuses no such error: it reads `1,5s` as 15 seconds, and skips an unknown unit.
 */
function readDuration(text: string): number {
  const expected = "Expected a number with its unit, such as 250ms, 5s or 2m.";
  if (!/^(?:\d+(?:\.\d+)? *[a-z]+ *)+$/i.test(text) || /\de\d/i.test(text)) {
    throw new InvalidArgumentError(/^\d+(?:\.\d+)?$/.test(text) ? `${expected} Did you mean ${text}s?` : expected);
  }
  let duration = 0;
  let lastUnitMs = Number.POSITIVE_INFINITY;
  for (const [, count, unit] of text.matchAll(/([\d.]+) *([a-z]+)/gi)) {
    const unitMs = ms(`1${unit}` as ms.StringValue) as number | undefined;
    if (unitMs === undefined) {
      throw new InvalidArgumentError("Known units are ms, s, m, h and d, such as in 250ms, 5s or 2m.");
    }
    if (unitMs >= lastUnitMs) throw new InvalidArgumentError(`${expected} Larger units come first: 1m30s.`);
    duration += Number(count) * unitMs;
    lastUnitMs = unitMs;
  }
  return duration;
}

/** Parses `--latency`: a time or a range, such as `10ms..50ms`. Returns milliseconds. */
export function latencyValue(text: string): readonly [minMs: number, maxMs: number] {
  const time = durationValue(1, 60_000);
  const [from, to = from] = text.split("..", 2) as [string, string | undefined];
  const range = [time(from), time(to ?? from)] as const;
  if (range[0] > range[1]) throw new InvalidArgumentError("Expected the shorter time first, such as 10ms..50ms.");
  return range;
}

/** Parses `--window`: a range of time, such as `9.5s..11s`. Returns milliseconds. */
export function windowValue(text: string): readonly [fromMs: number, toMs: number] {
  const time = durationValue(0, 30 * 86_400_000);
  const [from, to] = text.split("..", 2) as [string, string | undefined];
  if (to === undefined) throw new InvalidArgumentError("Expected two times, such as 9.5s..11s.");
  const range = [time(from), time(to)] as const;
  if (range[0] >= range[1]) throw new InvalidArgumentError("Expected the earlier time first, such as 9.5s..11s.");
  return range;
}

/** Parses `--http`: `port` or `ip:port`. Without an IP, the endpoint is on loopback. */
export function httpValue(text: string): HttpAddress {
  const { host, port, lastPort } = readListenPlace(text) ?? {};
  if (port === undefined || lastPort !== undefined)
    throw new InvalidArgumentError("Expected a port or ip:port; port 0 picks a free port.");
  return host === undefined ? { port } : { host, port };
}

/** Parses the address of an endpoint: a URL, `ip:port`, or a port on this machine. Each may have a path. */
export function endpointValue(text: string): string {
  const [head = "", ...path] = text.split("/");
  const port = readPort(head);
  const host = port === undefined ? head : `127.0.0.1:${port}`;
  const url = text.includes("://") ? text : `http://${host}/${path.join("/")}`;
  if (URL.canParse(url) && /^https?:$/.test(new URL(url).protocol) && (port !== undefined || text.includes(":"))) {
    const { origin, pathname } = new URL(url);
    // Without the final slash, relative paths would replace the last segment.
    return `${origin}${pathname.replace(/\/+$/, "")}/`;
  }
  throw new InvalidArgumentError("Expected a port, ip:port, or a URL such as http://ip:port/hearsay.");
}

/** Parses `--host`: an IP or a name. IPv6 may have brackets. */
export function interfaceValue(text: string): string {
  const ip = canonicalIp(text);
  if (ip === undefined) throw new InvalidArgumentError("Expected an IP or a name, without a port.");
  return ip;
}

/** Parses `--advertise`: an IP or a name that other peers can dial, with or without a port. */
export function advertiseValue(text: string): string {
  const advertised = readAdvertised(text);
  if (advertised !== undefined) return advertised;
  throw new InvalidArgumentError("Expected an IP or a name that others can reach, with a port or without.");
}

/** Parses an address that can be dialed. */
export function addressValue(text: string): Address {
  const address = parseConfiguredAddress(text);
  if (address === undefined || isWildcard(address)) {
    throw new InvalidArgumentError("Expected ip:port, [ipv6]:port or name:port.");
  }
  return address;
}

/** Parses `--seed` and `--peer`, which can be repeated. */
export function addressValues(text: string, others: readonly Address[] = []): readonly Address[] {
  const address = addressValue(text);
  return others.includes(address) ? others : [...others, address];
}

/** Parses `--network`: 1 to 255 bytes of UTF-8. */
export function networkValue(text: string): string {
  if (text === "" || Buffer.byteLength(text) > maxNetworkBytes) {
    throw new InvalidArgumentError(`A network's name has 1 to ${maxNetworkBytes} bytes.`);
  }
  return text;
}

/** Parses `--service`: 1 to 255 bytes of UTF-8. */
export function serviceValue(text: string): string {
  if (!isServiceName(text)) throw new InvalidArgumentError(`A service's name has 1 to ${maxServiceBytes} bytes.`);
  return text;
}

/** Parses a topic: 1 to 255 bytes of UTF-8. */
export function topicValue(text: string): string {
  try {
    checkTopic(text);
  } catch (error) {
    throw new InvalidArgumentError(error instanceof HearsayError ? `${error.message}.` : String(error));
  }
  return text;
}

/** Parses the name of a shared map. */
export const mapValue = nameValue("The name of a map");

/** Parses a key of a shared map. */
export const keyValue = nameValue("A key");

function nameValue(what: string): (text: string) => string {
  return (text) => {
    const bytes = Buffer.byteLength(text);
    if (bytes >= 1 && bytes <= topicBytesMax) return text;
    throw new InvalidArgumentError(`${what} has 1 to ${topicBytesMax} bytes of UTF-8, and this one has ${bytes}.`);
  };
}

/** Parses topics, which can be repeated. */
export function topicValues(text: string, others: readonly string[] = []): readonly string[] {
  const topic = topicValue(text);
  return others.includes(topic) ? others : [...others, topic];
}

/** Parses `--tag`, which can be repeated: `name=value`. */
export function tagValues(text: string, others: Tags = {}): Tags {
  const at = text.indexOf("=");
  if (at < 1) throw new InvalidArgumentError("Expected name=value.");
  const tags = { ...others, [text.slice(0, at)]: text.slice(at + 1) };
  const fault = tagsFault(tags);
  if (fault !== undefined) throw new InvalidArgumentError(`${fault}.`);
  return tags;
}

/** Parses numbers of peers, which can be repeated. */
export function numberValues(text: string, others: readonly number[] = []): readonly number[] {
  return [...others, countValue(0, 10_000_000)(text)];
}

/** Collects the strings of a repeatable flag. */
export function textValues(text: string, others: readonly string[] = []): readonly string[] {
  return [...others, text];
}

/** Parses a message name: `3#12` is message 12 of peer 3. The first digits of a peer's id work, too: `c38e92e5#12`. */
export function messageValue(text: string): { readonly origin: string; readonly seq: number } {
  const match = /^(\d{1,7}|[0-9a-f]{8,32})#(\d{1,15})$/.exec(text);
  if (match === null) throw new InvalidArgumentError("Expected an origin and a number, such as 3#12 or c38e92e5#12.");
  return { origin: match[1]!, seq: Number(match[2]) };
}
