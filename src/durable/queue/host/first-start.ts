/**
 * Decides whether data directories without a catalog may found one, which founds their deployment.
 *
 * They may be new machines of a deployment whose other machines are down or cut off. One of three things rules that out:
 *
 * - Each fixed address in `peers` has answered, and none has a catalog.
 * - With seeds or DNS, there are also three directories, and none has a queue. Those sources name only running machines,
 *   so this is a guess, and the one limit of the guarantee.
 * - The directories have queues but no catalog, as one machine has before it grows, and a majority of the oldest queue's
 *   voters is among them. Only one side of a partition can have that majority.
 *
 * Specification: docs/internals/protocol/queues.md, "Founding".
 */
import { type Contacts, type PeerSetup, setupTopic } from "../../../peer/api/contacts.ts";
import { processName } from "../../../peer/api/data-directory.ts";
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import type { Address } from "../../../protocol/core/model/address.ts";
import { Endpoint } from "../endpoint/endpoint.ts";
import { type Consent, describeFoundingWait, type Founder } from "../group/founding.ts";
import type { Requests } from "../group/storage-requests.ts";
import { registryOf } from "../local-queues.ts";
import { isCatalog } from "../model/catalog-entry.ts";
import { processOf } from "../model/records.ts";
import { titleOf } from "../model/store-name.ts";
import type { FoundingWait } from "../types.ts";
import { statusOf } from "./seat-wait.ts";

/** How many directories found a deployment that has seeds or DNS. */
const foundersMin = 3;
/** A peer that takes longer to answer is asked again. */
const answerMs = 1_000;

/** What {@link FirstStart} needs to know of the queues that are older than their catalog. */
export interface EarlierQueues {
  /** Whether any of the directories that have voted has a queue. */
  existIn(catalog: string): boolean;
  /** The oldest queue of the catalog's service, among those that this directory has open. */
  oldestOf(catalog: string): string | undefined;
}

/** What a peer's queues wait for, as a sentence with the remedy. Undefined unless one waits for the first start. */
export function explainFirstStart(peer: Peer): string | undefined {
  for (const [queue, { group }] of registryOf<Endpoint>(peer).byName) {
    const wait = isCatalog(queue) ? undefined : group.leader?.replica.founding;
    if (wait?.cause !== "unanswered" && wait?.cause !== "too-few") continue;
    const { text, remedy } = describeFoundingWait(queue, wait);
    return `${titleOf(queue)} ${text}: ${remedy}`;
  }
  return undefined;
}

/** Gives or refuses the consent to a catalog's first list. */
export class FirstStart {
  readonly #peer: Peer;
  readonly #hooks: ExtensionHooks;
  readonly #requests: Requests;
  readonly #queues: EarlierQueues;

  constructor(peer: Peer, hooks: ExtensionHooks, requests: Requests, queues: EarlierQueues) {
    this.#peer = peer;
    this.#hooks = hooks;
    this.#requests = requests;
    this.#queues = queues;
  }

  async consent(founder: Founder): Promise<Consent> {
    // The candidate's own contacts are not enough: its process may be a script that was given only the directory.
    const own = await this.#waitOf(founder, [this.#hooks.contacts]);
    if (founder.changes.isEnded) return {};
    const wait = own ?? (await this.#waitOf(founder, await this.#othersContacts()));
    if (wait !== undefined) return { wait };
    return founder.hasCopies ? { list: founder.list } : {};
  }

  async #waitOf(founder: Founder, contacts: readonly Contacts[]): Promise<FoundingWait | undefined> {
    const fixed = [...new Set(contacts.flatMap((one) => one.fixed))].sort();
    const answers = await Promise.all(fixed.map((address) => this.#answerAt(address, founder)));
    const unanswered = fixed.filter((_, index) => answers[index] === undefined);
    const discovers = answers.includes("seed") || contacts.some((one) => one.discovers);
    if (unanswered.length === 0 && !discovers) return undefined;
    if (this.#queues.existIn(founder.queue)) return this.#waitForOldest(founder);
    if (unanswered.length > 0) return { cause: "unanswered", addresses: unanswered };
    const addresses = founder.directories.map(({ member }) => member.address).sort();
    return addresses.length < foundersMin ? { cause: "too-few", addresses } : undefined;
  }

  /** The contacts of the other processes that have a directory, as far as they answer. */
  async #othersContacts(): Promise<Contacts[]> {
    const others = this.#requests.processes.filter(({ id }) => id !== this.#peer.id);
    return (await Promise.all(others.map(({ id }) => this.#ask(id)))).flatMap((setup) => setup?.contacts ?? []);
  }

  /** `none` if the peer at an address has no directory, or one that has voted without a catalog. */
  async #answerAt(address: Address, founder: Founder): Promise<"none" | "seed" | undefined> {
    const id = founder.changes.isEnded ? undefined : this.#hooks.peerAt(address);
    if (id === undefined) return undefined;
    if (id === "seed") return "seed";
    if (founder.directories.some(({ member }) => member.id === id)) return "none";
    const setup = await this.#ask(id);
    const holder = setup?.directory?.holder;
    const hasVoted = founder.directories.some(({ member }) => processName(processOf(member.name)) === holder);
    return setup !== undefined && (setup.directory === undefined || hasVoted) ? "none" : undefined;
  }

  async #ask(id: string): Promise<PeerSetup | undefined> {
    const answer = await this.#hooks.ask(id, setupTopic, new Uint8Array(), answerMs);
    return answer && JSON.parse(answer.toString());
  }

  async #waitForOldest(founder: Founder): Promise<FoundingWait | undefined> {
    const queue = this.#hooks.schedule.isEnded ? undefined : this.#queues.oldestOf(founder.queue);
    // A closing peer may have closed the queue while the addresses were asked, and can't open it again.
    const isOpen = queue !== undefined && registryOf(this.#peer).byName.has(queue);
    const endpoint = isOpen ? Endpoint.acquire(this.#peer, this.#hooks, queue) : undefined;
    const voters = (endpoint && (await statusOf(endpoint)))?.voting?.voters ?? [];
    // The replica's own hold reports what goes wrong at its end.
    await endpoint?.release().catch(() => {});
    const voted = new Set<string>(founder.directories.map(({ member }) => member.address));
    const missing = voters.filter(({ isPresent, address }) => !isPresent || !voted.has(address));
    if (2 * missing.length < voters.length) return undefined;
    return { cause: "no-majority", addresses: missing.map(({ address }) => address) };
  }
}
