/** Dials an address for `hearsay doctor`, and explains why no peer or seed of the service's network answers there. */

import { upgradeStep } from "../../../../peer/net/connections/outdated-peers.ts";
import { type Probed, probeAddress, resolveName } from "../../../../peer/net/diagnostics/address-probe.ts";
import { oneSecretAdvice } from "../../../../peer/net/security/security.ts";
import { type Address, isIPv4, joinAddress, splitAddress } from "../../../../protocol/core/model/address.ts";
import type { Hello } from "../../../../protocol/core/model/message.ts";
import { secretDigits } from "../../../../protocol/core/model/record.ts";
import type { Fault } from "./findings.ts";
import type { Service } from "./service.ts";

/** The handshake of a peer or seed that belongs to the service's network. */
export interface Answer {
  /** The address that was dialed, with an IP in place of a name. */
  readonly address: Address;
  readonly hello: Hello;
  /** This machine's IP on the route to that address. */
  readonly localIp: string;
}

/** The results at the IPs of one address. At least one of the lists has an entry. */
export interface DialResults {
  readonly answers: readonly Answer[];
  readonly faults: readonly Fault[];
}

/** Maximum number of IPs to dial for one name. A large service's name resolves to hundreds. */
const ipsMax = 8;

/** Resolves the name in an address, and tries a handshake at each of its IPs. */
export async function reach(address: Address, service: Service): Promise<DialResults> {
  const { ip: name, port } = splitAddress(address);
  const ips = await resolveName(name, service.timeoutMs);
  if (typeof ips === "string") return { answers: [], faults: [{ address, ...lookupFault(name, ips) }] };
  const targets = ips.slice(0, ipsMax).map((ip) => joinAddress(ip, port)!);
  const results = await Promise.all(
    targets.map(async (target) => ({ target, probed: await probeAddress(target, service) })),
  );
  // Many names have an IPv6 address at which nothing listens. Peers try both families, so a family in which every dial
  // fails is not reported if the other one connects.
  const isUsed = (family: boolean) =>
    results.some(({ target, probed }) => isV4(target) === family && probed.type !== "dial-failed");
  const answers: Answer[] = [];
  const faults: Fault[] = [];
  for (const { target, probed } of results) {
    if (probed.type === "hello" && probed.hello.network === service.network)
      answers.push({ address: target, ...probed });
    else if (isUsed(isV4(target)) || !isUsed(!isV4(target))) {
      faults.push({
        address,
        ...faultOf(target === address ? address : `${address} (${splitAddress(target).ip})`, probed, service),
      });
    }
  }
  return { answers, faults };
}

/** Whether the dial itself failed, as opposed to a handshake with the wrong program. */
export function isAbsent({ cause }: Fault): boolean {
  return cause === "port-closed" || cause === "port-silent" || cause === "no-route";
}

function isV4(address: Address): boolean {
  return isIPv4(splitAddress(address).ip);
}

/** The fault for a name that does not resolve. `code` is the resolver's error code. */
export function lookupFault(name: string, code: string): Fault {
  const isUnknown = code === "ENOTFOUND" || code === "ENODATA";
  return {
    cause: "unresolved",
    text: `the name ${name} does not resolve${isUnknown ? "" : `: no answer from the name server (${code})`}`,
    remedy: isUnknown
      ? "check its spelling, and that this machine is in the network that knows it. A headless service in Kubernetes needs publishNotReadyAddresses"
      : "check the spelling of the name, and the name servers of this machine",
  };
}

const checkAddress =
  "check the address. It must have the port of a seed or peer, not that of --http or of the application";

function faultOf(where: string, probed: Probed, service: Service): Fault {
  switch (probed.type) {
    case "hello":
      return {
        cause: "other-network",
        text: `${where} belongs to the network "${probed.hello.network}", and the service to "${service.network}"`,
        remedy: "if that is another deployment, correct the address. Otherwise give both the same HEARSAY_NETWORK",
      };
    case "dial-failed":
      return dialFault(where, probed.code);
    case "closes-at-once":
      return {
        cause: "empty-proxy",
        text: `${where} accepts connections and closes them at once, like a proxy or a published port with nothing behind it`,
        remedy:
          "start the seed or peer behind it, and check where the proxy forwards to. In a container, listen on all interfaces",
      };
    case "closes-after-hello":
      return {
        cause: "not-hearsay",
        text: `${where} closes the connection during the handshake: it is not Hearsay, or it is a classic program or version 0.1`,
        remedy: checkAddress,
      };
    case "mute":
      return {
        cause: "no-answer",
        text: `${where} accepts connections, but stays silent: the process is frozen or overloaded, or it is not Hearsay`,
        remedy: "look at the program that listens there. If the network is slow, try a longer --timeout",
      };
    case "foreign":
      return {
        cause: "not-hearsay",
        text: `${where} is not Hearsay: it answers "${probed.sample}"`,
        remedy: checkAddress,
      };
    case "other-version":
      return {
        cause: "other-version",
        text: `${where} runs another version of Hearsay, which sends ${probed.message}`,
        remedy: "run the same version on both sides, or see docs/operate/upgrades.md",
      };
    case "outdated":
      return {
        cause: "other-version",
        text: `${where} runs a release of Hearsay that is too old`,
        remedy: upgradeStep,
      };
    default:
      return trustFault(where, probed, service);
  }
}

function dialFault(where: string, code: string): Fault {
  if (code === "ECONNREFUSED") {
    return {
      cause: "port-closed",
      text: `${where} refuses connections: nothing listens on this port`,
      remedy:
        "start the seed or peer there, or correct the port. If it is given no secret, it listens on loopback only",
    };
  }
  if (code === "ETIMEDOUT") {
    return {
      cause: "port-silent",
      text: `${where} is silent: a firewall drops the packets, or the machine is off`,
      remedy: "check the address, and allow TCP to this port in firewalls, security groups and network policies",
    };
  }
  return {
    cause: "no-route",
    text: `${where} can't be reached from this machine (${code})`,
    remedy: "check the address, and the routes or the VPN of this machine",
  };
}

function trustFault(where: string, probed: Probed, { security }: Service): Fault {
  const sameForAll = "give all seeds and peers the same secret, or certificates of the same authority";
  const generated = security?.generatedFor && `the one generated for ${security.generatedFor}`;
  if (security === undefined || (generated !== undefined && probed.type !== "plain")) {
    const text = `${where} has a secret or certificate, and the service has ${generated ? `only ${generated}` : "none"}`;
    return {
      cause: "secret-only-there",
      text,
      remedy: "give the service the same: set HEARSAY_SECRET, or HEARSAY_TLS_CERT",
    };
  }
  const hasSecret = security.expiresAt === undefined;
  const own = hasSecret ? `the secret ${security.secrets.join(", ")}` : "a certificate";
  if (probed.type === "plain") {
    return {
      cause: "secret-only-here",
      text: `${where} has no secret, and the service has ${own}`,
      remedy: oneSecretAdvice,
    };
  }
  if (probed.type !== "untrusted") {
    return {
      cause: "refused-credentials",
      text: `${where} does not accept the service's ${hasSecret ? `secret ${security.secrets[0]}` : "certificate"}`,
      remedy: hasSecret
        ? "add this secret there, or put the one that it uses first in the service's list"
        : "add the authority of the service's certificate to tls.ca there, and compare the clocks. Its log has the reason",
    };
  }
  if (probed.fingerprint !== undefined) {
    return {
      cause: "other-secret",
      text: `${where} has another secret: it has ${probed.fingerprint.slice(0, secretDigits)}, and the service has ${own}`,
      remedy: `if that is another deployment, correct the address. Otherwise ${sameForAll}`,
    };
  }
  return hasSecret
    ? {
        cause: "untrusted-certificate",
        text: `${where} has a certificate from "${probed.issuer}", and the service has a secret: it is not Hearsay, or uses tls`,
        remedy: `check the address. A proxy must pass TLS through. If it is Hearsay, ${sameForAll}`,
      }
    : {
        cause: "untrusted-certificate",
        text: `${where} is not trusted: ${probed.reason}; the issuer is "${probed.issuer}"`,
        remedy:
          "give it a valid certificate for servers and clients, and add its authority with the root to the service's tls.ca",
      };
}
