/**
 * Decides whether empty data directories may begin a deployment.
 *
 * They may be new machines of a deployment whose other machines are down or cut off. One of two things rules that out:
 *
 * - Each fixed address in `peers` has answered, and none has a deployment.
 * - With seeds or DNS, there are also three directories. Those sources name only running machines, so this is a guess,
 *   and the one limit of the guarantee.
 */
import { type Contacts, type PeerSetup, setupTopic } from "../../peer/api/contacts.ts";
import type { ExtensionHooks } from "../../peer/api/extension.ts";
import type { Address } from "../../protocol/core/model/address.ts";
import type { FoundingWait } from "../deployment/status.ts";
import type { Host } from "../deployment/survey.ts";

/** How many directories begin a deployment that has seeds or DNS. */
const directoriesMin = 3;
/** A peer that takes longer to answer is asked again. */
const answerMs = 1_000;

/**
 * The process that an empty directory lets begin the deployment: that of the oldest directory.
 *
 * Say that B and C have named A, and then see an older D before they see that A has begun. If they named D at once, both
 * could begin with their consent. So a directory names another only when the one that it has named does, or is gone.
 *
 * @param kin - the empty directories of the service, with `own`
 */
export function firstVoterFor(own: Pick<Host, "process" | "firstVoter">, kin: readonly Host[]): string {
  // A changed answer is announced, and that asks this again. So it follows the names to their end, and never to a process
  // that it does not see. Otherwise two answers could alternate for ever.
  const hostOf = (named: string | undefined): Host | undefined => kin.find(({ process }) => process === named);
  const chain: Host[] = [];
  for (let host = hostOf(own.firstVoter); host !== undefined; host = hostOf(host.firstVoter)) {
    if (host.process === own.process) return oldestOf(kin);
    if (chain.includes(host)) return oldestOf(chain.slice(chain.indexOf(host)));
    chain.push(host);
  }
  return chain.at(-1)?.process ?? oldestOf(kin);
}

function oldestOf(kin: readonly Host[]): string {
  const sorted = kin.toSorted(
    (one, other) => one.createdAt - other.createdAt || (one.process < other.process ? -1 : 1),
  );
  return sorted[0]!.process;
}

/**
 * Asks the network what a first start must wait for.
 *
 * @param hosts - the running replicas of all services, which have shown that they are not of this deployment
 * @param peers - the other processes that have a data directory. The caller's own contacts are not enough, because it may
 *   be a script that was given only the directory
 * @param withoutDirectory - the addresses whose last answer was that they have no data directory. It is kept between calls,
 *   because a rollout may stop those machines before the last new one has started
 */
export async function firstStartWait(
  hooks: ExtensionHooks,
  hosts: () => readonly Host[],
  peers: readonly string[],
  withoutDirectory: Set<Address>,
): Promise<FoundingWait | undefined> {
  const ask = async (id: string): Promise<PeerSetup | undefined> => {
    const answer = await hooks.ask(id, setupTopic, new Uint8Array(), answerMs);
    return answer && JSON.parse(answer.toString());
  };
  const answerAt = async (address: Address): Promise<"none" | "seed" | undefined> => {
    const id = hooks.schedule.isEnded ? undefined : hooks.peerAt(address);
    if (id === undefined) return withoutDirectory.has(address) ? "none" : undefined;
    if (id === "seed") return "seed";
    const isOpen = (holds: (host: Host) => boolean): boolean =>
      hosts().some((host) => host.error === undefined && holds(host));
    if (isOpen(({ peer }) => peer === id)) {
      withoutDirectory.delete(address);
      return "none";
    }
    const setup = await ask(id);
    if (setup?.directory !== undefined) withoutDirectory.delete(address);
    else if (setup !== undefined) withoutDirectory.add(address);
    const isKnown = setup?.directory === undefined || isOpen(({ process }) => process === setup.directory!.holder);
    return setup !== undefined && isKnown ? "none" : undefined;
  };
  const waitOf = async (contacts: readonly Contacts[]): Promise<FoundingWait | undefined> => {
    const fixed = [...new Set(contacts.flatMap((one) => one.fixed))].sort();
    const answers = await Promise.all(fixed.map(answerAt));
    const unanswered = fixed.filter((_, index) => answers[index] === undefined);
    if (unanswered.length > 0) return { cause: "unanswered", addresses: unanswered };
    const discovers = answers.includes("seed") || contacts.some((one) => one.discovers);
    const addresses = hosts().flatMap(({ address, error }) => (error === undefined ? address : []));
    return discovers && addresses.length < directoriesMin
      ? { cause: "too-few", addresses: addresses.sort() }
      : undefined;
  };
  const own = await waitOf([hooks.contacts]);
  return own ?? (await waitOf((await Promise.all(peers.map(ask))).flatMap((setup) => setup?.contacts ?? [])));
}
