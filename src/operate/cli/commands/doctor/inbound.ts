/** Finds out for `hearsay doctor` whether other machines can dial the service, and why not. */

import { knownInterfaces } from "../../../../peer/net/addresses/interfaces.ts";
import { askToDial, resolveName } from "../../../../peer/net/diagnostics/address-probe.ts";
import { type Address, canonicalIp, isLoopback, splitAddress } from "../../../../protocol/core/model/address.ts";
import type { DialOutcome } from "../../../../protocol/core/model/message.ts";
import { isUndialable } from "../../../../protocol/core/model/reserved-tags.ts";
import { reachableAddress } from "../../../../runtime/environment.ts";
import type { Fault, Findings } from "./findings.ts";
import { viewOf } from "./members.ts";
import { type Answer, isAbsent, lookupFault, reach } from "./reach.ts";
import type { Service } from "./service.ts";

/** The IP or name that the service advertises, if that is known without a link. */
export function advertisedHost(running: readonly Answer[], { advertise }: Service): string | undefined {
  const address =
    running[0]?.hello.self.address ?? (advertise === undefined ? undefined : reachableAddress(advertise, 1));
  return address && splitAddress(address).ip;
}

/**
 * Checks the advertised address as far as that is possible from this machine. Returns false if the address can't work.
 *
 * @param far - a seed or peer on another machine
 */
export async function checkAdvertised(
  running: readonly Answer[],
  far: Answer | undefined,
  service: Service,
  findings: Findings,
): Promise<boolean> {
  const fault = await advertisedFault(running, far, service);
  if (fault !== undefined) findings.problem("way-back", fault);
  return fault === undefined;
}

async function advertisedFault(
  running: readonly Answer[],
  far: Answer | undefined,
  service: Service,
): Promise<Fault | undefined> {
  const { host, advertise, ports, timeoutMs } = service;
  if (far !== undefined && host !== undefined && isLoopback(host) && advertise === undefined) {
    const text = `the service listens on ${host}, which other machines can't dial`;
    return { cause: "undialable", text, remedy: "leave the IP out of HEARSAY_LISTEN" };
  }
  const name = advertisedHost(running, service);
  if (name === undefined) return undefined;
  const ips = await resolveName(name, timeoutMs);
  if (typeof ips === "string") {
    const remedy = "set HEARSAY_ADVERTISE to a name that all machines know, or to an IP";
    const fault = lookupFault(name, ips);
    return { ...fault, text: `the service advertises ${name}, but ${fault.text}`, remedy };
  }
  if (far !== undefined && ips.every(isLoopback)) {
    const text = `the service advertises ${name}, which is loopback: on other machines it leads to themselves`;
    return { cause: "wrong-advertise", text, remedy: useRoute(far) };
  }
  const [own] = running;
  const address = own?.hello.self.address ?? (ports.length === 1 ? reachableAddress(advertise!, ports[0]!) : undefined);
  if (address === undefined) return undefined;
  // A failed dial proves nothing, because many routers don't support NAT hairpinning.
  const { answers, faults } = await reach(address, service);
  if (answers.some(({ hello }) => hello.self.id === own?.hello.self.id)) return undefined;
  const [stranger] = answers;
  const fault = faults.find((one) => !isAbsent(one) && (own !== undefined || one.cause !== "empty-proxy"));
  const why = stranger === undefined ? fault?.text : `the peer ${stranger.hello.self.id.slice(0, 8)} answers there`;
  if (why === undefined) return undefined;
  const remedy = "set HEARSAY_ADVERTISE to an address that leads to this process, and to no other";
  return { cause: "wrong-advertise", address, text: `the service advertises ${address}, but ${why}`, remedy };
}

/** The result of a dial from another machine. */
interface Dial {
  readonly address: Address;
  readonly outcome: DialOutcome | undefined;
}

const outcomeTexts: Readonly<Record<DialOutcome, string>> = {
  answered: "it answers",
  refused: "the connection is refused",
  unreachable: "there is no route",
  silent: "no answer comes",
  "hung-up": "the connection ends without an answer",
  replaced: "another program answers there",
};

/**
 * Lets the peer `far`, which is on another machine, dial the service.
 *
 * @param spare - the address of this command's own port, at the service's IP
 */
export async function checkInbound(
  running: readonly Answer[],
  far: Answer,
  spare: Address,
  service: Service,
  findings: Findings,
): Promise<void> {
  const dial = async (address: Address): Promise<Dial> => ({
    address,
    outcome: await askToDial(far.address, address, service),
  });
  const unknown = `${far.address} did not report on the requested dial`;
  for (const answer of running) {
    const { id, address } = answer.hello.self;
    const tried = await dial(address);
    // A requested dial only shows that something is listening. The service's own reachability test also shows whether
    // that is the service.
    const hasFailed = isUndialable((await viewOf(answer, service))?.living.find((member) => member.id === id));
    if (tried.outcome === undefined && !hasFailed) findings.skipped("way-back", unknown);
    else if (!isReached(tried) || (hasFailed && isOffRoute(address, far)))
      findings.problem("way-back", undialableFault(tried, far));
    else if (!hasFailed) findings.ok("way-back", `${far.address} can dial the service at ${address}`);
    else {
      findings.warning("way-back", {
        cause: "undialable",
        address,
        text: `${far.address} gets an answer at ${address}, but the service has found that some peer can't dial it there`,
        remedy:
          "the service's log names that peer. One behind the same NAT does no harm. Otherwise check HEARSAY_ADVERTISE",
      });
    }
  }
  if (running.length > 0) return;
  const [port] = service.ports;
  const tried = await dial(
    port === undefined ? spare : reachableAddress(service.advertise ?? splitAddress(spare).ip, port)!,
  );
  if (tried.outcome === undefined) findings.skipped("way-back", unknown);
  else if (port === undefined) checkAnyPort(tried, far, findings);
  else checkIdlePort(tried, tried.outcome === "refused" && isReached(await dial(spare)), far, findings);
}

/** Whether an address belongs to a local interface other than the one that routes to this peer. */
function isOffRoute(address: Address, { localIp }: Answer): boolean {
  const { ip } = splitAddress(address);
  return ip !== localIp && interfaceOf(ip) !== undefined;
}

function isReached({ outcome }: Dial): boolean {
  return outcome === "answered" || outcome === "replaced";
}

/**
 * Checks a service that has no fixed port. A dial to this command's own port then stands in for a dial to the service.
 */
function checkAnyPort(tried: Dial, far: Answer, findings: Findings): void {
  const fault = undialableFault(tried, far);
  if (isReached(tried)) findings.ok("way-back", `${far.address} can dial this machine at ${tried.address}`);
  // Only a warning: the service has no fixed port, and may be a laptop that is not meant to be dialed.
  else if (fault.cause === "undialable") findings.warning("way-back", fault);
  else findings.problem("way-back", fault);
}

/** While the service is not running, a reachable port refuses the connection, or a proxy accepts it and hangs up. */
function checkIdlePort(tried: Dial, isMachineReached: boolean, far: Answer, findings: Findings): void {
  const { address, outcome } = tried;
  const { ip } = splitAddress(address);
  const mayBeOpen = outcome === "refused" || outcome === "hung-up";
  if (isMachineReached) findings.ok("way-back", `${far.address} can dial this machine at ${ip}`);
  else if (!mayBeOpen || isOffRoute(address, far)) findings.problem("way-back", undialableFault(tried, far));
  else {
    findings.warning("way-back", {
      cause: "undialable",
      address,
      text: `${far.address} dials ${address}, and ${outcomeTexts[outcome]}: the port is not published, or only waits for the service`,
      remedy: "start the service, and run this command again",
    });
  }
}

function undialableFault({ address, outcome }: Dial, far: Answer): Fault {
  const { ip } = splitAddress(address);
  const text = `${far.address} can't dial the service at ${address}${outcome === undefined ? "" : ` (${outcomeTexts[outcome]})`}`;
  if (ip === far.localIp) {
    return {
      cause: "undialable",
      address,
      text: `${text}: it is behind a NAT or a firewall, or its port is not published. It works on the links that it opens itself`,
      remedy:
        "to be dialed, give it a fixed port in HEARSAY_LISTEN, and open or publish that port. Behind a NAT, put the external address into HEARSAY_ADVERTISE",
    };
  }
  const name = interfaceOf(ip);
  return name === undefined
    ? {
        cause: "wrong-advertise",
        address,
        text: `${text}: this address does not lead to the service`,
        remedy: `forward or publish the service's port at that address, and let firewalls pass it. Otherwise ${useRoute(far)}`,
      }
    : {
        cause: "wrong-advertise",
        address,
        text: `${text}: that is the interface ${name}, but the route to that peer uses ${far.localIp}`,
        remedy: useRoute(far),
      };
}

function useRoute({ localIp }: Answer): string {
  return `set HEARSAY_ADVERTISE to ${localIp}, or leave it out`;
}

function interfaceOf(ip: string): string | undefined {
  return Object.entries(knownInterfaces() ?? {}).find(([, all]) =>
    all?.some(({ address }) => canonicalIp(address) === ip),
  )?.[0];
}
