/**
 * A data directory's part in its deployment: it runs the catalog of its service, and asks a catalog before a queue is
 * founded.
 *
 * Specification: docs/internals/protocol/queues.md, "Founding".
 */
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { majorityOf, type Voter } from "../consensus/voter-list.ts";
import type { Condition } from "../group/condition.ts";
import type { Consent, Deployment, Founder } from "../group/founding.ts";
import type { ReplicaMember } from "../group/members.ts";
import type { QueueRequest, ReplicaOptions, Requests } from "../group/storage-requests.ts";
import { catalogNameOf, entriesIn, entryIn, entryText, isCatalog, parseEntry } from "../model/catalog-entry.ts";
import { covers } from "../model/deletion.ts";
import type { QueueRecord } from "../model/records.ts";
import type { Store } from "../model/store.ts";
import type { FoundingWait } from "../types.ts";
import { Catalog } from "./catalog.ts";
import { CatalogUpkeep } from "./catalog-upkeep.ts";
import { FirstStart } from "./first-start.ts";
import type { StoredQueues } from "./stored-queues.ts";

/**
 * How long a founder waits for the other directories to open the new queue. If the first two founded it, the crash of
 * either would stop it although a third was running. The wait is short, because a directory may be stalled.
 */
const gatherMs = 1_000;

/** What {@link DirectoryDeployment} needs of its directory. */
export interface DeploymentParts {
  readonly peer: Peer;
  readonly hooks: ExtensionHooks;
  readonly requests: Requests;
  queues(): StoredQueues;
  /** A condition that is notified when the requests change, and ends with the peer. */
  changes(): Condition;
}

/** Answers the replicas of one directory. */
export class DirectoryDeployment implements Deployment {
  readonly #parts: DeploymentParts;
  readonly #firstStart: FirstStart;
  /** Whether a queue has asked for consent, which shows that there are other machines. */
  #wasAsked = false;
  #upkeep: CatalogUpkeep | undefined;

  constructor(parts: DeploymentParts) {
    const { peer, hooks, requests } = parts;
    this.#parts = parts;
    this.#firstStart = new FirstStart(peer, hooks, requests, {
      existIn: (catalog) => this.#hasEntries(catalog),
      oldestOf: (catalog) => this.#oldestOf(catalog),
    });
  }

  /** The name of the catalog of the directory's own service. */
  get ownCatalog(): string {
    return catalogNameOf(this.#parts.hooks.serviceNames);
  }

  /**
   * Whether the directory must run its catalog although no other does. One machine needs none, and starts faster without
   * it. A command that only looks at the directory must not create one.
   */
  get needsCatalog(): boolean {
    const { hooks, peer } = this.#parts;
    return this.#wasAsked || (hooks.hasContacts && !hooks.peer(peer.id)!.isObserver);
  }

  /**
   * No application opens a catalog, so it takes its options from the directory's queues. It then has the same voters,
   * and survives as many failures as any of them.
   *
   * @param requests - those of the directory's processes, for all queues
   */
  optionsOf(catalog: string, requests: readonly QueueRequest[]): ReplicaOptions {
    if (catalog !== this.ownCatalog) return {};
    const [service] = this.#parts.hooks.serviceNames;
    // More copies than a majority, as `copies: 3` on three machines, would stop new queues when a single one is down.
    const copies = this.#entries.founded.reduce(
      (most, [, { voters }]) => Math.max(most, Math.min(voters.copies, majorityOf(voters))),
      0,
    );
    return {
      openedBy: service === undefined ? undefined : [service],
      isDedicated: requests.some(({ isDedicated }) => isDedicated) || undefined,
      ...(copies > 1 && { copies, asksForCopies: true }),
    };
  }

  /** Call it at each check of the directory. */
  review(): void {
    if (this.#queues.get(this.ownCatalog) === undefined) return;
    this.#queues.reconsider(this.ownCatalog);
    void this.#entries.review(this.#catalog(this.ownCatalog));
  }

  consent(founder: Founder): Promise<Consent> {
    if (isCatalog(founder.queue)) return this.#firstStart.consent(founder);
    if (!this.#wasAsked) {
      this.#wasAsked = true;
      this.#queues.reconsider(this.ownCatalog);
    }
    return this.#enter(founder);
  }

  firstRecords(queue: string, store: Store): Promise<readonly QueueRecord[]> | undefined {
    return isCatalog(queue) ? this.#firstEntries(store) : undefined;
  }

  /** The machines that are gone for one queue are gone for its catalog too, and the next new queue would wait for them. */
  async recovered(queue: string, voters: readonly Voter[], copies: number | undefined): Promise<void> {
    if (!isCatalog(queue)) await this.#catalogOf(voters).recover(copies);
  }

  /** Enters a new queue with its first voters, or finds the entry that another candidate has made. */
  async #enter(founder: Founder): Promise<Consent> {
    const { queue, changes } = founder;
    const hasVoted = ({ id }: { id: string }): boolean => founder.directories.some(({ member }) => member.id === id);
    const own = this.#catalog(this.ownCatalog);
    const hasDeclined = ({ id }: { id: string }): boolean =>
      this.#parts.requests.byQueue.get(queue)?.some((one) => one.id === id && one.use === "declined") === true;
    const hasOwn = (): boolean =>
      !own.isAvailable || (own.group?.replicas.every((one) => hasVoted(one) || hasDeclined(one)) ?? true);
    await changes.until(() => hasOwn() && !this.#lacksOpener(founder, own.group?.stalled), gatherMs);
    // An entry whose voters have lost their files would make the name's next queue wait for them for good.
    if (changes.isEnded || this.#queues.isDeleting(queue)) return {};
    const catalog = this.#catalogOf(founder.list?.voters);
    const before = catalog.store && entryIn(catalog.store, queue);
    const entry = before === undefined ? undefined : parseEntry(before);
    const deletion = entry && founder.deletionIn(entry.voters.lineage);
    const existing = deletion !== undefined && covers(deletion, entry!) ? undefined : entry?.voters;
    // If most voters of an entry have no list, then its candidate has ended before it was elected.
    const absent = existing?.voters.filter(({ id }) => !founder.directories.some(({ copyId }) => copyId === id)) ?? [];
    if (existing !== undefined && existing.voters.length - absent.length < majorityOf(existing))
      return { wait: { cause: "elsewhere", addresses: absent.map(({ address }) => address) } };
    if (!catalog.isAvailable) return { wait: this.#waitFor(catalog) };
    const list = existing ?? founder.list;
    if (list === undefined || !founder.hasCopies) return {};
    const isEntered = await catalog.replace(
      queue,
      before,
      existing ? before : entryText({ voters: list, history: [] }),
    );
    if (isEntered === undefined) return { wait: this.#waitFor(catalog) ?? { cause: "no-majority", addresses: [] } };
    return isEntered ? { list } : {};
  }

  /**
   * Whether a process that has opened the queue stores it too, and its replica is still unknown. Its request can arrive
   * first, and the directories of another service would then make themselves the voters.
   *
   * @param stalled - the directories that won't vote soon. One of the opener's service may be its own
   */
  #lacksOpener({ queue, directories }: Founder, stalled: readonly ReplicaMember[] = []): boolean {
    const { byQueue, processes } = this.#parts.requests;
    const known = [...directories.map(({ member }) => member), ...stalled];
    const isKnown = (service: string | undefined): boolean =>
      known.some(({ replica }) =>
        service === undefined ? replica.standing === "opened" : replica.services?.includes(service),
      );
    return (byQueue.get(queue) ?? []).some(
      ({ id, use, service, isInMemory }) =>
        use === "wanted" && (isInMemory || (processes.some((one) => one.id === id) && !isKnown(service))),
    );
  }

  #waitFor({ group }: Catalog): FoundingWait | undefined {
    const { founding, shortage } = group?.leader?.replica ?? {};
    return founding ?? (shortage && { cause: "no-majority", addresses: [...shortage.absent, ...shortage.failing] });
  }

  async #firstEntries(store: Store): Promise<readonly QueueRecord[]> {
    await this.#parts.changes().until(() => this.#queues.unreadable !== undefined);
    return this.#entries.firstRecords(store);
  }

  #hasEntries(catalog: string): boolean {
    const { store } = this.#catalog(catalog);
    const entries = store === undefined ? [] : entriesIn(store);
    return entries.some(([queue, text]) => !this.#entries.isDeleted(queue, parseEntry(text)));
  }

  #oldestOf(catalog: string): string | undefined {
    const all = this.#entries.founded.sort(
      ([a, one], [b, other]) => one.voters.since - other.voters.since || (a < b ? -1 : 1),
    );
    const own = all.find(([, { voters }]) => voters.voters.some(({ services }) => catalogNameOf(services) === catalog));
    return (own ?? all[0])?.[0];
  }

  /** The catalog of the service whose directory is the first choice for a queue's seats. */
  #catalogOf(voters: readonly Voter[] = []): Catalog {
    return this.#catalog(voters.length === 0 ? this.ownCatalog : catalogNameOf(voters[0]!.services));
  }

  #catalog(name: string): Catalog {
    return new Catalog(this.#parts.peer, this.#parts.hooks, this.#queues, name);
  }

  get #queues(): StoredQueues {
    return this.#parts.queues();
  }

  get #entries(): CatalogUpkeep {
    this.#upkeep ??= new CatalogUpkeep(this.#queues, this.#parts.requests);
    return this.#upkeep;
  }
}
