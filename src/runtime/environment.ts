/**
 * Options from environment variables, so that one image or unit file serves all machines. A variable is used if its
 * option is not given. Empty variables are ignored.
 *
 * There is no HEARSAY_PORT: Kubernetes sets this variable to a URL if a service has the name `hearsay`.
 */
import { HearsayError } from "../peer/api/errors.ts";
import { isStableName } from "../peer/api/membership/stable-name.ts";
import { isZone, zoneRule } from "../peer/api/membership/zones.ts";
import { isServiceName, maxServiceBytes } from "../peer/api/service.ts";
import { warnOnce } from "../peer/net/platform/process-warning.ts";
import { readVariable } from "../peer/net/platform/read-variable.ts";
import { quotedUnlessKey } from "../peer/net/security/key-text.ts";
import { warnOfQuotes } from "../peer/net/security/quotes.ts";
import {
  type Address,
  canonicalIp,
  isWildcard,
  joinAddress,
  parseConfiguredAddress,
  parseWireAddress,
} from "../protocol/core/model/address.ts";
import { tagTextMaxBytes } from "../protocol/core/model/record.ts";
import { maxPauseLimitMs } from "../protocol/core/model/reserved-tags.ts";

/** The default name of a network. */
export const defaultNetwork = "hearsay";

/** Longest name of a network, in bytes of UTF-8. */
export const maxNetworkBytes = 255;

/** Where to listen. */
export interface ListenPlace {
  /** 0 takes any free port. */
  readonly port?: number | undefined;
  /** With this, a peer takes the first free port from `port` to `lastPort`. */
  readonly lastPort?: number | undefined;
  /** IP or name of the interface. Default: all interfaces. */
  readonly host?: string | undefined;
}

/** Options by their names in the API. Reading one throws HearsayError `bad-option` if its variable is invalid. */
export const environment = {
  /** `HEARSAY_SEEDS`: addresses, separated by commas or spaces. */
  get seeds(): readonly Address[] | undefined {
    return variable("HEARSAY_SEEDS", readAddresses, expectedAddresses);
  },
  /** `HEARSAY_PEERS`: addresses, separated by commas or spaces. */
  get peers(): readonly Address[] | undefined {
    return variable("HEARSAY_PEERS", readAddresses, expectedAddresses);
  },
  /** `HEARSAY_LISTEN`: a port or a range of ports, an IP, or both. */
  get listen(): ListenPlace | undefined {
    return variable("HEARSAY_LISTEN", readListenPlace, "a port, an IP, ip:port, or ip:first-last");
  },
  /** `HEARSAY_ADVERTISE`: an IP or a name, with or without a port. */
  get advertise(): string | undefined {
    return variable(
      "HEARSAY_ADVERTISE",
      readAdvertised,
      "an IP or a name that others can reach, with a port or without",
    );
  },
  /** `HEARSAY_DATA_DIR`: the path of a directory. */
  get dataDir(): string | undefined {
    warnOfQuotes(readVariable("HEARSAY_DATA_DIR") ?? "", "HEARSAY_DATA_DIR");
    return variable("HEARSAY_DATA_DIR", (text) => text, "the path of a directory");
  },
  /**
   * `HEARSAY_SERVICE`: the service's name. An application may use so common a variable for its own purposes, so a value
   * that is not a name only warns. The value is not printed, because it may be a credential.
   */
  get service(): string | undefined {
    const text = readVariable("HEARSAY_SERVICE")?.trim() ?? "";
    if (isServiceName(text)) {
      warnOfQuotes(text, "HEARSAY_SERVICE");
      return text;
    }
    if (text !== "")
      warnOnce(
        `the variable HEARSAY_SERVICE is ignored, because a service's name has at most ${maxServiceBytes} bytes`,
      );
    return undefined;
  },
  /** `HEARSAY_STABLE_NAME`: a name that the process has again after a restart. */
  get stableName(): string | undefined {
    warnOfQuotes(readVariable("HEARSAY_STABLE_NAME") ?? "", "HEARSAY_STABLE_NAME");
    const read = (text: string) => (isStableName(text) ? text : undefined);
    return variable("HEARSAY_STABLE_NAME", read, `a name of at most ${tagTextMaxBytes} bytes`);
  },
  /**
   * `HEARSAY_ZONE`: the availability zone of the process. As with the service, a value that is not a zone only warns.
   * The value is not printed, because it may be a credential.
   */
  get zone(): string | undefined {
    const text = readVariable("HEARSAY_ZONE")?.trim() ?? "";
    if (isZone(text)) return text;
    if (text !== "")
      warnOnce(`the variable HEARSAY_ZONE is ignored, so this process has no zone; expected ${zoneRule}`);
    return undefined;
  },
  /** `HEARSAY_MAX_PAUSE_MS`: a number of milliseconds. */
  get maxPauseMs(): number | undefined {
    const read = (text: string) => (/^\d+$/.test(text) && Number(text) <= maxPauseLimitMs ? Number(text) : undefined);
    return variable("HEARSAY_MAX_PAUSE_MS", read, `a number of milliseconds, at most ${maxPauseLimitMs}`);
  },
  /** `HEARSAY_NETWORK`: the network's name. Without the variable, the default name. */
  get network(): string {
    // Any string is a valid name, so stray quotes would otherwise go unnoticed.
    warnOfQuotes(readVariable("HEARSAY_NETWORK") ?? "", "HEARSAY_NETWORK");
    const read = (text: string) => (Buffer.byteLength(text) <= maxNetworkBytes ? text : undefined);
    return variable("HEARSAY_NETWORK", read, `a name of at most ${maxNetworkBytes} bytes`) ?? defaultNetwork;
  },
};

/** Where to listen. `HEARSAY_LISTEN` fills in the missing parts. */
export function listenPlace(place: ListenPlace = {}): ListenPlace {
  const { port, lastPort = place.lastPort } = place.port === undefined ? (environment.listen ?? {}) : place;
  // The system takes an IP only without brackets.
  const host = typeof place.host === "string" ? place.host.replace(/^\[(.+)\]$/, "$1") : place.host;
  return { port, host: host ?? environment.listen?.host, ...(lastPort === undefined ? {} : { lastPort }) };
}

/**
 * Reads `port`, `:port`, `ip` or `ip:port`, with an IP or a name. The port may be a range: `7946-7955`. Undefined if
 * the text is none of these.
 */
export function readListenPlace(text: string): ListenPlace | undefined {
  const [, name, digits, last] = /^(?:(.+):|:)?(\d{1,5})(?:-(\d{1,5}))?$/.exec(text) ?? [];
  // Try the whole string as an IP first, because an IPv6 address without brackets may end in digits too. A port range
  // is excluded, because it would pass for a host name.
  const whole = last === undefined ? canonicalIp(text) : undefined;
  if (whole !== undefined) return { host: whole };
  const host = name === undefined ? undefined : canonicalIp(name);
  const port = Number(digits ?? Number.NaN);
  if (!(port <= 65_535) || (name !== undefined && host === undefined)) return undefined;
  const place = host === undefined ? { port } : { host, port };
  if (last === undefined) return place;
  const lastPort = Number(last);
  return port > 0 && port <= lastPort && lastPort <= 65_535 ? { ...place, lastPort } : undefined;
}

/** Reads an address to advertise: an IP or a name, with or without a port. Undefined if others can't reach it. */
export function readAdvertised(text: string): string | undefined {
  return reachableAddress(text, 1) === undefined ? undefined : (canonicalIp(text) ?? text);
}

/**
 * The address for others, from what a peer is told to advertise: an IP or a name, with or without a port. Without one,
 * `port` is used. Undefined if others can't reach the address.
 */
export function reachableAddress(advertised: string, port: number): Address | undefined {
  // Try it as an IP first, or the end of an IPv6 address without brackets would be read as a port.
  const address = joinAddress(advertised, port) ?? parseWireAddress(advertised);
  return address === undefined || isWildcard(address) ? undefined : address;
}

const expectedAddresses = "ip:port or name:port, with commas between several";

function readAddresses(text: string): readonly Address[] | undefined {
  const addresses = text.split(/[\s,]+/).filter((part) => part !== "");
  const read = addresses.map(parseConfiguredAddress);
  return read.every((address) => address !== undefined && !isWildcard(address)) ? (read as Address[]) : undefined;
}

function variable<Value>(name: string, read: (text: string) => Value | undefined, expected: string): Value | undefined {
  const text = readVariable(name)?.trim() ?? "";
  if (text === "") return undefined;
  const value = read(text);
  if (value !== undefined) return value;
  throw new HearsayError("bad-option", `the variable ${name} is ${quotedUnlessKey(text)}; expected ${expected}`);
}
