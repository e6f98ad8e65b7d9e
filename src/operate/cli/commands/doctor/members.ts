/** Checks the other peers for `hearsay doctor`: whether they are at their addresses, and whether they are one network. */

import { isLocalIp } from "../../../../peer/net/addresses/socket-address.ts";
import { queryDirectory } from "../../../../peer/net/diagnostics/directory-query.ts";
import { counted } from "../../../../peer/observe/format.ts";
import { type Address, isLoopback, splitAddress } from "../../../../protocol/core/model/address.ts";
import type { PeerId } from "../../../../protocol/core/model/identity.ts";
import { type DirectoryEntry, seedCapability } from "../../../../protocol/core/model/message.ts";
import { isObserver, isUndialable } from "../../../../protocol/core/model/reserved-tags.ts";
import type { Fault, Findings } from "./findings.ts";
import { type Answer, isAbsent, reach } from "./reach.ts";
import type { Service } from "./service.ts";

/** A peer or seed that has answered, with the living peers in its member list. A peer lists itself too. */
export interface View extends Answer {
  readonly living: readonly Member[];
}

/** A member list entry of a native peer that is alive or suspect. */
export type Member = DirectoryEntry & { readonly id: PeerId };

/** Maximum number of peers to dial. More would load the network without revealing other causes. */
const dialedMax = 32;
/** Maximum number of peers whose member list is read. */
const viewsMax = 8;

/** Whether the answer came from a seed, and not from a peer. */
export function isSeed({ hello }: Answer): boolean {
  return (hello.capabilities & seedCapability) !== 0;
}

/** Whether an address has a loopback IP, or the IP of one of this machine's interfaces. */
export function isLocalAddress(address: Address): boolean {
  const { ip } = splitAddress(address);
  return isLoopback(ip) || isLocalIp(ip);
}

/** Reads the member list of a peer or seed. Undefined if the query fails or times out. */
export async function viewOf(answer: Answer, service: Service): Promise<View | undefined> {
  const { network, security, timeoutMs } = service;
  const directory = await queryDirectory({ address: answer.address, network, security, timeoutMs }).catch(() => {});
  const living = directory?.entries.filter(
    (entry): entry is Member => entry.id !== undefined && (entry.status === "alive" || entry.status === "suspect"),
  );
  return living && { ...answer, living };
}

/**
 * Dials the peers that the contacts know, and reports those that can't be reached, and a split network.
 *
 * @param ownIds - the running processes of the service, which are checked elsewhere
 * @returns the member lists of the contacts that are peers, and of up to {@link viewsMax} other peers
 */
export async function checkMembers(
  contacts: readonly Answer[],
  ownIds: readonly PeerId[],
  service: Service,
  findings: Findings,
): Promise<View[]> {
  const given = await viewsOf(contacts, service);
  const isOther = (member: Member) => !ownIds.includes(member.id) && !isObserver(member);
  const mayDial = (member: Member) =>
    !isUndialable(member) && (!service.isConfined || isLoopback(splitAddress(member.address).ip));
  const chosen = membersOf(given).filter(isOther).filter(mayDial).slice(0, dialedMax);
  const dialed = new Map(
    await Promise.all(chosen.map(async (member) => [member.id, await dialMember(member, service)] as const)),
  );
  const answers = [...dialed.values()].filter((result) => "hello" in result);
  const asked = given.filter((view) => !isSeed(view));
  const unasked = answers.filter(({ hello }) => !asked.some((view) => view.hello.self.id === hello.self.id));
  // Prefer peers on other machines, because the inbound reachability check needs one.
  unasked.sort((a, b) => Number(isLocalAddress(a.address)) - Number(isLocalAddress(b.address)));
  const views = [...asked, ...(await viewsOf(unasked.slice(0, viewsMax), service))];
  const others = membersOf([...given, ...views]).filter(isOther);
  // A peer that can't be dialed is only a warning, as long as the service can join through another one.
  const hasEntry = views.length > 0;
  const faults = others.flatMap((member) => {
    const result = isUndialable(member) ? undialableFault(member) : dialed.get(member.id);
    return result !== undefined && "cause" in result ? [result] : [];
  });
  for (const fault of faults.slice(0, dialedMax))
    findings[fault.cause === "undialable" && hasEntry ? "warning" : "problem"]("members", fault);
  const reached = others.filter((member) => !isUndialable(member) && "hello" in (dialed.get(member.id) ?? {})).length;
  const rest = others.length - reached - faults.length;
  if (others.length === 0 && given.length > 0) findings.ok("members", "there is no other peer yet");
  else if (reached > 0) {
    const more = rest > 0 ? `; ${rest} more were not dialed` : "";
    findings.ok(
      "members",
      `${reached} of ${counted(others.length - rest, "other peer")} can be dialed from here${more}`,
    );
  }
  checkForSplit(
    views.filter((view) => !ownIds.includes(view.hello.self.id) || !isAlone(view)),
    findings,
  );
  return views;
}

/** Whether a peer knows no other peers, apart from observers. */
export function isAlone({ living }: View): boolean {
  return living.filter((member) => !isObserver(member)).length <= 1;
}

async function viewsOf(answers: readonly Answer[], service: Service): Promise<View[]> {
  const views = await Promise.all(answers.map((answer) => viewOf(answer, service)));
  return views.filter((view) => view !== undefined);
}

/** Merges the member lists. A peer's entry takes precedence over a seed's, which has no tags. */
function membersOf(views: readonly View[]): Member[] {
  const seedsFirst = views.toSorted((a, b) => Number(isSeed(b)) - Number(isSeed(a)));
  return [...new Map(seedsFirst.flatMap(({ living }) => living).map((member) => [member.id, member])).values()];
}

function undialableFault({ id, address }: Member): Fault {
  return {
    cause: "undialable",
    address,
    text: `the peer ${id.slice(0, 8)} has found that others can't dial it at ${address}. It works on the links that it opens itself`,
    remedy: "unless it is meant to be behind a NAT, run hearsay doctor there",
  };
}

async function dialMember({ id, address }: Member, service: Service): Promise<Answer | Fault> {
  const { answers, faults } = await reach(address, service);
  const answer = answers.find(({ hello }) => hello.self.id === id);
  if (answer !== undefined) return answer;
  const who = `the peer ${id.slice(0, 8)}`;
  const [stranger] = answers;
  if (stranger !== undefined) {
    return {
      cause: "wrong-advertise",
      address,
      text: `${who} advertises ${address}, but ${stranger.hello.self.id.slice(0, 8)} answers there`,
      remedy: "unless it has just been restarted, give each peer an address of its own in HEARSAY_ADVERTISE",
    };
  }
  const fault = faults[0]!;
  if (!isAbsent(fault)) return { ...fault, text: `${who}: ${fault.text}` };
  const isShared = isLocalAddress(address) && !isLoopback(splitAddress(address).ip);
  const hint = isShared ? ". This machine has that IP: is it Docker's bridge, which each machine has?" : "";
  return {
    cause: "undialable",
    address,
    text: `${who} can't be dialed: ${fault.text}`,
    remedy: `unless it has just ended or is behind a NAT, run hearsay doctor there, and check HEARSAY_ADVERTISE and the firewall${hint}`,
  };
}

/** Reports peers that have the same secret and network name, but don't know each other. */
function checkForSplit(views: readonly View[], findings: Findings): void {
  let groups: { readonly ids: ReadonlySet<PeerId>; readonly views: readonly View[] }[] = [];
  for (const view of views) {
    const own = [view.hello.self.id, ...view.living.map(({ id }) => id)];
    const met = groups.filter(({ ids }) => own.some((id) => ids.has(id)));
    const joined = {
      ids: new Set([...own, ...met.flatMap(({ ids }) => [...ids])]),
      views: [...met.flatMap((group) => group.views), view],
    };
    groups = [...groups.filter((group) => !met.includes(group)), joined];
  }
  // With `directory: "neighbors"`, disjoint views don't prove a split. So one group must show that its member lists are
  // full, by having two peers that each know all of its members.
  const isWhole = ({ ids, views: own }: (typeof groups)[number]) =>
    own.filter(({ living }) => living.length === ids.size).length >= Math.min(2, ids.size);
  if (groups.length < 2 || !groups.some(isWhole)) return;
  const parts = groups.map(({ ids, views: [first] }) => `${counted(ids.size, "peer")} with ${first!.address}`);
  findings.problem("members", {
    cause: "separate-networks",
    text: `the addresses lead to ${groups.length} networks that don't know each other: ${parts.join("; ")}`,
    remedy:
      "if one is another deployment, remove its address before the service joins both, and give each deployment its own HEARSAY_NETWORK. Otherwise check the firewall between them",
  });
}
