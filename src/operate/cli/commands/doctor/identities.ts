/** Finds live processes that share an identity, for `hearsay doctor`. */
import { type Address, splitAddress } from "../../../../protocol/core/model/address.ts";
import type { Contact, PeerId } from "../../../../protocol/core/model/identity.ts";
import type { Findings } from "./findings.ts";
import { isLocalAddress } from "./members.ts";
import { type Answer, reach } from "./reach.ts";
import type { Service } from "./service.ts";

/** Maximum number of ids to check, and of addresses to dial for each. */
const dialedMax = 8;
const remedy = "give each process its own identity file: delete the copy, and restart that process";

/**
 * Dials the ids that were seen at several addresses, and the id in the service's identity file. Two addresses alone
 * don't prove a duplicate, because the peer may have restarted elsewhere.
 */
export async function checkIdentities(
  sightings: readonly Contact[],
  service: Service,
  findings: Findings,
): Promise<void> {
  const addressesById = new Map<PeerId, Set<Address>>();
  for (const { id, address } of sightings) addressesById.getOrInsertComputed(id, () => new Set()).add(address);
  const doubtful = [...addressesById].filter(([id, { size }]) => size > 1 || id === service.id);
  for (const [id, addresses] of doubtful.slice(0, dialedMax)) {
    const [first, ...others] = await processesOf(id, [...addresses].slice(0, dialedMax), service);
    if (first === undefined) continue;
    const fault = { cause: "duplicate-identity", address: first.address, remedy } as const;
    if (others.length > 0) {
      const where = [first, ...others].map(({ address }) => address).join(" and ");
      findings.problem("identity", { ...fault, text: `the processes at ${where} have the same identity (id ${id})` });
    } else if (id === service.id && !mayBeService(first, service)) {
      const text = `the service's identity (id ${id}) is in use at ${first.address}`;
      // Only a warning: behind a NAT or a proxy, the service itself has an address that does not look local.
      findings.warning("identity", { ...fault, text, remedy: `unless that is the service itself, ${remedy}` });
    }
  }
}

/** One answer for each process with this id. If a process has several addresses, the first one is kept. */
async function processesOf(id: PeerId, addresses: readonly Address[], service: Service): Promise<Answer[]> {
  const results = await Promise.all(addresses.map((address) => reach(address, service)));
  const answers = results.flatMap(({ answers }) => answers).filter(({ hello }) => hello.self.id === id);
  const keys = answers.map(({ hello }) => `${hello.epoch} ${hello.self.address}`);
  return answers.filter((_answer, index) => keys.indexOf(keys[index]!) === index);
}

function mayBeService({ address }: Answer, { ports }: Service): boolean {
  return isLocalAddress(address) && (ports.length === 0 || ports.includes(splitAddress(address).port));
}
