/**
 * `hearsay doctor`: says why a service can't join its network, and what to do.
 *
 * It must not disturb the network, so most checks only make a handshake. For the rest it joins as an observer, with its
 * own identity and port. It joins through a single peer, because a peer with links into two networks would merge them.
 */

import { HearsayError } from "../../../../peer/api/errors.ts";
import { directoryOf } from "../../../../protocol/core/links/hello.ts";
import { type Address, splitAddress } from "../../../../protocol/core/model/address.ts";
import type { Contact } from "../../../../protocol/core/model/identity.ts";
import { given } from "../../../../runtime/option-checks.ts";
import { type StartedPeer, startPeer } from "../../../../runtime/start/start-peer.ts";
import { exitFailed, exitFine, exitInterrupted } from "../../exit-codes.ts";
import { Failure } from "../../failure.ts";
import { secretOf } from "../../options/security.ts";
import { takeTerminal } from "../../terminal/shutdown-signal.ts";
import { checkDirectory, examinedServices } from "./data-directory.ts";
import { checkDatagrams } from "./datagrams.ts";
import { Findings } from "./findings.ts";
import { checkIdentities } from "./identities.ts";
import { advertisedHost, checkAdvertised, checkInbound } from "./inbound.ts";
import { checkMembers, isLocalAddress, isSeed } from "./members.ts";
import { checkQueues } from "./queues.ts";
import { type Answer, isAbsent, reach } from "./reach.ts";
import { checkReports, skipReports } from "./reports.ts";
import { checkJoined, findRunning } from "./running.ts";
import { type DoctorOptions, examineSettings, type Service } from "./service.ts";
import { checkVariables, useEnvFile } from "./variables.ts";

/** Examines the service. Resolves with the exit code, which is 1 if there is a problem. */
export async function runDoctor(options: DoctorOptions): Promise<number> {
  const { output, shutdown } = takeTerminal(options);
  const findings = new Findings(output, options);
  const holder: ObserverHolder = {};
  try {
    const isDone = await Promise.race([examine(options, findings, holder).then(() => true), shutdown.requested]);
    if (!isDone) throw new Failure("stopped before all checks were made", exitInterrupted);
  } finally {
    await holder.started?.peer.close();
  }
  findings.summarize();
  return findings.hasProblem ? exitFailed : exitFine;
}

/** Holds the observer, so that it leaves gracefully however the command ends. */
interface ObserverHolder {
  started?: StartedPeer;
}

async function examine(flags: DoctorOptions, findings: Findings, holder: ObserverHolder): Promise<void> {
  if (flags.envFile === undefined) checkVariables(findings);
  else if (!(await useEnvFile(flags.envFile, findings))) {
    return findings.skipped("reach", "the network is checked when the env file is fixed");
  }
  const options = await checkDirectory(flags, findings);
  if (options === undefined) return;
  const service = await examineSettings(options, findings);
  if (service === undefined) return findings.skipped("reach", "the network is checked when the service can start");
  const sightings: Contact[] = [];
  await examineNetwork(service, options, findings, holder, sightings);
  await checkIdentities(sightings, service, findings);
}

/** @param sightings - collects each address at which an id is seen, beginning with the service's own ports */
async function examineNetwork(
  service: Service,
  options: DoctorOptions,
  findings: Findings,
  holder: ObserverHolder,
  sightings: Contact[],
): Promise<void> {
  const contacts = await checkContacts(service, findings);
  const onPorts = await findRunning(service, findings);
  const running = onPorts.filter((answer) => !isSeed(answer));
  const ownIds = running.map(({ hello }) => hello.self.id);
  const views = await checkMembers([...contacts, ...onPorts], ownIds, service, findings);
  for (const { hello, address } of [...running, ...contacts]) sightings.push({ id: hello.self.id, address });
  for (const member of views.flatMap(({ living }) => living)) sightings.push(member);
  const others = views.filter(({ hello }) => !ownIds.includes(hello.self.id));
  await checkJoined(running, others, service, findings);
  await checkDatagrams(others, service, findings);
  const isFar = ({ address }: Answer) => !isLocalAddress(address);
  const far = others.find(isFar);
  const mayWork = await checkAdvertised(running, far ?? contacts.find(isFar), service, findings);
  const entry = far ?? others[0] ?? running[0];
  if (mayWork && far === undefined)
    findings.skipped("way-back", "no peer on another machine answers, so none can dial back");
  if (entry === undefined) return skipReports("no peer answers", findings);

  const { host, network, timeoutMs } = service;
  const advertise =
    mayWork && far !== undefined ? (advertisedHost(running, service) ?? host ?? far.localIp) : undefined;
  const place = { listen: given({ host: mayWork ? host : undefined }), ...given({ advertise }) };
  const directory = directoryOf(entry.hello) ?? options.directory ?? "full";
  const traits = { observer: true, history: "none", directory, joinTimeoutMs: timeoutMs } as const;
  const started = await startPeer({ peers: [entry.address], network, ...place, ...traits, ...secretOf(options) });
  holder.started = started;
  // Two processes with one id keep replacing each other in the member list, so each `join` may show the other address.
  started.peer.on("join", ({ peer: { id, address } }) => id !== undefined && sightings.push({ id, address }));
  try {
    await started.join();
  } catch (error) {
    if (!(error instanceof HearsayError)) throw error;
    return skipReports(error.message, findings);
  }
  if (mayWork && far !== undefined) await checkInbound(running, far, started.peer.address, service, findings);
  sightings.push(...(await checkReports(started.peer, timeoutMs, findings)));
  // If a duplicate process replaces the one that was asked, the report request fails before the `join` event arrives.
  // So the member list is read too.
  for (const { id, address } of started.peer.peers()) if (id !== undefined) sightings.push({ id, address });
  await checkQueues(started.peer, examinedServices(options), timeoutMs, findings);
}

/** Tries a handshake with each configured seed and peer, and reports the results. Returns the successful ones. */
async function checkContacts(service: Service, findings: Findings): Promise<Answer[]> {
  const addresses = [...new Set([...service.seeds, ...service.peers])];
  const results = await Promise.all(addresses.map((address) => reach(address, service)));
  for (const [index, { answers, faults }] of results.entries()) {
    const address = addresses[index]!;
    const [first] = answers;
    if (first !== undefined) {
      const ips = answers.map((answer) => splitAddress(answer.address).ip).join(", ");
      const where = first.address === address ? address : `${address} (${ips})`;
      findings.ok("reach", `${where} is a ${isSeed(first) ? "seed" : "peer"} of this network, and accepts the service`);
    }
    for (const fault of faults) {
      if (fault.cause === "port-closed" && isOwn(address, service))
        findings.skipped("reach", `${address} is the service itself`);
      // Only a warning if another IP of the name answers: DNS also lists processes that are starting or have ended.
      else if (first !== undefined && isAbsent(fault)) findings.warning("reach", fault);
      else findings.problem("reach", fault);
    }
  }
  return results.flatMap(({ answers }) => answers);
}

/** Whether a contact is the service itself, which is common when all instances share one list of contacts. */
function isOwn(address: Address, { ports }: Service): boolean {
  return isLocalAddress(address) && ports.includes(splitAddress(address).port);
}
