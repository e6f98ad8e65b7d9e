/** The queues of a peer's data directory: which ones it stores, with which options, and who holds their files. */

import { type DataDirectory, optOutKey, processName } from "../../../peer/api/data-directory.ts";
import { closedError, HearsayError } from "../../../peer/api/errors.ts";
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import { Directory } from "../../engine/directory.ts";
import { portOf, usesRaft } from "../../engine/switch.ts";
import type { QueueFolder } from "../file/queue-folder.ts";
import { memberOf, queuePrefix } from "../group/members.ts";
import {
  mergedOptions,
  type ProcessTraits,
  type Published,
  type QueueRequest,
  type ReplicaOptions,
  Requests,
} from "../group/storage-requests.ts";
import { registryOf } from "../local-queues.ts";
import { isCatalog } from "../model/catalog-entry.ts";
import { HeapShare } from "../model/heap-share.ts";
import { titleOf } from "../model/store-name.ts";
import { defaultLimits } from "../options.ts";
import { DirectoryDeployment } from "./deployment.ts";
import { DirectoryCopies } from "./directory-copies.ts";
import { explainFirstStart } from "./first-start.ts";
import { Holder } from "./holder.ts";
import { watchSeats } from "./kept-seats.ts";
import { Retirement } from "./retirement.ts";
import { awaitSeat } from "./seat-wait.ts";
import { type Interest, needsReplicas, type QueueFacts, type StoragePolicy } from "./storage-policy.ts";
import { StoredQueues } from "./stored-queues.ts";

/** A process that has run for this long is assumed to be a service, and not a short-lived script. */
const settledMs = 5_000;
/**
 * How long `listQueues` waits for the holder, which may be stalled or have another secret. It then lists the queues
 * that are known.
 */
const openMaxMs = 30_000;
/** How long readiness waits to learn which queues the network has. */
const requestsMaxMs = 10_000;
/** The same for a peer that was alone at first, and so can't tell when it has all requests. */
const lateRequestsMaxMs = 3_000;
/** The symbol is global, because a process may load several copies of this module. */
const storageKey = Symbol.for("hearsay.queues.directory");

/** A data directory of the simulator has its own folder, which replaces the one on disk. */
type AnyDirectory = DataDirectory & { readonly folder?: QueueFolder };

/** Decides which queues a peer's data directory stores, and with which options. */
export class DirectoryStorage implements StoragePolicy {
  readonly retirement: Retirement;
  readonly #peer: Peer;
  readonly #hooks: ExtensionHooks;
  readonly #directory: DataDirectory;
  readonly #folder: QueueFolder;
  readonly #requests: Requests;
  readonly #queues: StoredQueues;
  readonly #holder: Holder;
  readonly #deployment: DirectoryDeployment;
  /** Whether each process is listed in the directory. A process is listed before it joins, and again after a deletion. */
  readonly #isListed = new Map<string, boolean>();
  /** By queue, the holder's error that this process has passed on. */
  readonly #reported = new Map<string, string>();
  /** The replaced holders that are still members, and that this process has checked. */
  #checked = new Set<string>();
  #isSettled = false;
  /** Whether the peer had found no other when it first read the requests. */
  #wasAlone: boolean | undefined;

  /** @returns undefined if the peer has no directory, or has not begun to store its queues */
  static of(peer: Peer): DirectoryStorage | undefined {
    return Reflect.get(peer, storageKey);
  }

  /** Makes a peer take part in holding its directory. A second call does nothing. */
  static start(peer: Peer, hooks: ExtensionHooks, diskFolder: QueueFolder): void {
    const { folder = diskFolder }: AnyDirectory = hooks.dataDirectory!;
    if (storageKey in peer) return;
    const value = usesRaft()
      ? new Directory(peer, hooks, folder, portOf(hooks))
      : new DirectoryStorage(peer, hooks, folder);
    Object.defineProperty(peer, storageKey, { value });
  }

  /** Whether the directory has shared a queue or its catalog with another, and has not been recovered to one copy since. */
  get isOneOfSeveral(): boolean {
    return this.#folder.readCopies?.() === 2;
  }

  /** Makes a peer leave the files to the other processes for good, even if its storage has yet to start. */
  static optOut(peer: Peer): void {
    Object.defineProperty(peer, optOutKey, { value: true });
    DirectoryStorage.of(peer)?.publishTraits();
  }

  private constructor(peer: Peer, hooks: ExtensionHooks, folder: QueueFolder) {
    const directory = hooks.dataDirectory!;
    const requests = Requests.of(peer, hooks);
    const needsHandover = (): boolean => this.#needsHandover();
    this.#peer = peer;
    this.#hooks = hooks;
    this.#directory = directory;
    this.#folder = folder;
    this.#requests = requests;
    const copies = new DirectoryCopies(hooks, folder, {
      isAlone: () => requests.processes.every((process) => this.#isLocal(process)),
      lists: () => this.#queues.open.flatMap(([queue, { store }]) => (isCatalog(queue) ? [] : store.voters)),
    });
    this.retirement = new Retirement(peer, hooks, {
      changes: () => this.#holder.changes,
      queues: () => folder.queues(),
      keeps: (queue) => this.#keeps(queue),
      errorOf: (queue) => this.errorOf(queue),
      hasPeer: (id) => this.#hasPeer(id),
      markChanged: () => {
        this.publishTraits();
        for (const replica of this.#queues.replicas) replica.votingChanged();
      },
    });
    const isRetiring = (): boolean => this.retirement.check();
    const deployment = new DirectoryDeployment({
      peer,
      hooks,
      requests,
      queues: () => this.#queues,
      changes: () => this.#holder.changes,
    });
    this.#deployment = deployment;
    this.#queues = new StoredQueues(
      { peer, hooks, requests, folder, isBullmq: false, needsHandover, isRetiring, directory: copies, deployment },
      this,
    );
    // This must come before the `Holder`, whose close hook frees the lock that `watchSeats` reads in its own.
    watchSeats(peer, hooks, { hasPeer: (id) => this.#hasPeer(id), siblings: () => this.#siblings() });
    this.#holder = new Holder({
      peer,
      hooks,
      requests,
      directory,
      queues: this.#queues,
      traits: () => this.#traits(),
      // A draining process with open queues still takes the lock, because it may have results to store, and be the
      // directory's last process.
      isWilling: () => !this.#hasOptedOut && (!peer.isDraining || requests.hasOpenQueues),
      siblings: () => this.#siblings(),
    });
    directory.onCheck(() => {
      const running = new Set(requests.processes.map(({ process }) => process));
      for (const [process, isListed] of this.#isListed)
        if (!isListed || !running.has(process)) this.#isListed.delete(process);
    });
    const publish = (): void => this.publishTraits();
    publish();
    registryOf(peer).onFirstWorker = publish;
    registryOf(peer).awaitSeats = () => this.awaitSeats();
    registryOf(peer).explainFirstStart = () => explainFirstStart(peer);
    registryOf(peer).hasHeldFile = (queue) => this.#holder.isTaken && this.hasFile(queue);
    peer.onDrain(publish);
    // The process that changes the mark publishes its traits, so the holder need not wait for its next check.
    requests.onChange(isRetiring);
    directory.onCheck(isRetiring);
    directory.onCheck(() => deployment.review());
    requests.onChange((queues) => this.#passErrorsOn(queues));
    requests.onChange(() => this.#checkReplacedHolders());
    requests.onChange(() => {
      this.#wasAlone ??= peer.isAlone;
    });
    if (hooks.peer(peer.id)!.isObserver) return;
    hooks.schedule.after(settledMs, () => {
      this.#isSettled = true;
      publish();
    });
  }

  get queues(): StoredQueues {
    return this.#queues;
  }

  get #hasOptedOut(): boolean {
    return optOutKey in this.#peer;
  }

  /** Tells the other processes of the directory how suitable a holder this one is. */
  publishTraits(): void {
    this.#requests.setTraits(this.#traits());
  }

  /**
   * Offers the directory's seats to other replicas, unless another of its processes stays. It is for a process that is
   * probably about to exit without a drain, and resolves within a bounded time.
   */
  async offerSeats(): Promise<void> {
    const waits = this.#needsHandover() ? this.#queues.replicas.flatMap((replica) => replica.offerSeat() ?? []) : [];
    let open = waits.length;
    for (const wait of waits) void wait.then(() => open--);
    // A plain `await` would hang in a test network whose time nobody advances.
    if (open > 0) await this.#hooks.schedule.runner.settle(() => open === 0, Number.POSITIVE_INFINITY);
  }

  /** Undoes {@link offerSeats}, because the process has turned out to stay. */
  withdrawOffers(): void {
    for (const replica of this.#queues.replicas) replica.withdrawOffer();
  }

  /** Reads a queue's file if this process is the holder. @throws HearsayError as a rejection: `storage`, `closed` */
  async store(name: string): Promise<void> {
    const holder = this.#holder;
    if (!(await holder.changes.until(() => holder.state !== "starting"))) throw closedError();
    if (holder.failure !== undefined) throw new HearsayError("storage", holder.failure);
    if (holder.state !== "holding") return;
    // The error is ignored if this process has just lost the lock. It is then a client, and the next holder serves its
    // request.
    await this.#queues.store(name).catch((error) => (holder.hasLock ? Promise.reject(error) : undefined));
  }

  /** Waits until each file has a replica, or has failed to get one. @returns false if the peer closes first */
  async whenOpen(): Promise<boolean> {
    const holder = this.#holder;
    const isOpen = (queue: string): boolean =>
      this.#requests.byQueue.get(queue)?.some(({ stored, error, use }) => stored || error || use === "declined") ??
      false;
    await holder.changes.until(
      () => this.#hasOptedOut || holder.state === "failing" || this.#folder.queues().every(isOpen),
      openMaxMs,
    );
    return !holder.changes.isEnded;
  }

  /**
   * Waits until the directory votes in each working queue that wants it as a voter. Never rejects.
   *
   * @returns undefined for a peer without seeds or peers, which joins no other machine
   */
  awaitSeats(): Promise<void> | undefined {
    return this.#hooks.hasContacts ? this.#awaitSeats() : undefined;
  }

  async #awaitSeats(): Promise<void> {
    const [peer, hooks, requests] = [this.#peer, this.#hooks, this.#requests];
    const requestsOf = (queue: string): QueueFacts["requests"] => requests.byQueue.get(queue) ?? [];
    const directory = {
      stores: (queue: string): boolean =>
        this.interestIn({ name: queue, requests: requestsOf(queue) }) === "wanted" && this.errorOf(queue) === undefined,
      hasPeer: (id: string): boolean => this.#hasPeer(id),
    };
    const awaited = new Set<string>();
    const others = (): string[] =>
      [...requests.byQueue.keys()].filter((queue) => !awaited.has(queue) && this.#isUsedElsewhere(requestsOf(queue)));
    const { changes } = this.#holder;
    await changes.until(() => requests.isReady, requestsMaxMs);
    // The initial sync ends when a peer finds itself alone, so nothing tells a late joiner when it has all requests.
    // So it waits a moment for them, unless it is the oldest peer: the first machine of a cold start has missed nothing.
    if (this.#wasAlone && this.#hasOlderPeer()) await changes.until(() => others().length > 0, lateRequestsMaxMs);
    if (changes.isEnded) return;
    // Requests are published only once the network has a directory, so the first one would find none. But replicas
    // always announce themselves.
    const stored = this.#storedElsewhere();
    const hasRequest = (queue: string): boolean => requestsOf(queue).some((request) => !this.#isLocal(request));
    await changes.until(() => stored.every(hasRequest), lateRequestsMaxMs);
    // More requests may arrive meanwhile, but an application may also never stop creating queues.
    for (let pass = 0; pass < 2 && !changes.isEnded; pass++) {
      const queues = others();
      for (const queue of queues) awaited.add(queue);
      await Promise.all(queues.map((queue) => awaitSeat(peer, hooks, queue, directory)));
    }
  }

  /** The queues that have a replica outside the directory. */
  #storedElsewhere(): string[] {
    const members = this.#peer.presence(`${queuePrefix}*`).list();
    const replicas = members.filter((one) => memberOf(one)?.replica !== undefined && !this.#hasPeer(one.peer.id!));
    return replicas.map(({ map }) => map.slice(queuePrefix.length));
  }

  #hasOlderPeer(): boolean {
    const { epoch } = this.#hooks.peer(this.#peer.id)!;
    return this.#peer.peers({ where: { status: "alive" } }).some((one) => (one.epoch ?? epoch) < epoch);
  }

  /** Whether the directory has a file for a queue, even if no process has it open now. */
  hasFile(queue: string): boolean {
    return this.#folder.queues().includes(queue);
  }

  /** Why the holder can't store a queue. */
  errorOf(queue: string): string | undefined {
    const requests = this.#requests.byQueue.get(queue) ?? [];
    return this.#holder.failure ?? requests.find((request) => request.error && this.#isLocal(request))?.error;
  }

  interestIn({ name, requests }: Pick<QueueFacts, "name" | "requests">): Interest {
    if (name === this.#deployment.ownCatalog && this.#deployment.needsCatalog) return "wanted";
    const uses = requests.filter((request) => this.#isLocal(request)).map(({ use }) => use);
    if (uses.includes("wanted")) return "wanted";
    if (uses.includes("declined")) return "declined";
    return requests.some(needsReplicas) ? "wanted" : "none";
  }

  /**
   * Merges the options that processes ask for. The process that has asked for an option may only be restarting, so a
   * raised limit stays, and so does `copies: 1` while no other replica runs. Any other option ends with its
   * process, or one script could block the application.
   */
  optionsOf({ name: queue, requests, options: before }: QueueFacts): ReplicaOptions {
    const local = mergedOptions(requests.filter((request) => this.#isLocal(request)));
    const all = mergedOptions(requests);
    const isRaised = (before.maxBytes ?? 0) > HeapShare.of(this.#hooks.schedule).ownBytes;
    const limit = (name: "maxJobs" | "maxBytes"): number | undefined =>
      local[name] ?? all[name] ?? (isRaised && (before[name] ?? 0) > defaultLimits[name] ? before[name] : undefined);
    const isOnlyCopy = !requests.some((request) => request.stored && !this.#isLocal(request));
    const staysSingle = !this.#hooks.hasContacts || (isOnlyCopy && before.copies === 1);
    const services = requests.flatMap(({ use, service }) => (use === "wanted" && service) || []);
    return {
      isDedicated: requests.some((request) => request.isDedicated && this.#isLocal(request)) || undefined,
      openedBy: services.length === 0 ? undefined : [...new Set(services)].sort(),
      copies: local.copies ?? all.copies ?? (staysSingle ? 1 : 2),
      asksForCopies: requests.some(({ id, copies }) => id === this.#peer.id && copies !== undefined),
      maxJobs: limit("maxJobs"),
      maxBytes: limit("maxBytes"),
      adoptFrom: local.adoptFrom ?? all.adoptFrom ?? before.adoptFrom,
      ...(isCatalog(queue) && this.#deployment.optionsOf(queue, this.#localRequests)),
    };
  }

  /** A catalog belongs on the directories that have the seats of its queues, so it counts as opened with any of them. */
  isOpenedBySibling({ name, requests }: QueueFacts): boolean {
    const asked = name === this.#deployment.ownCatalog ? this.#localRequests : requests;
    return asked.some((request) => request.use === "wanted" && this.#isLocal(request));
  }

  /** The queues that must be stored although they have neither a file nor a request. */
  ownQueues(): string[] {
    return this.#deployment.needsCatalog ? [this.#deployment.ownCatalog] : [];
  }

  /** What the directory's processes ask for, in all queues. */
  get #localRequests(): Published<QueueRequest>[] {
    return [...this.#requests.byQueue.values()].flat().filter((request) => this.#isLocal(request));
  }

  #traits(): ProcessTraits {
    const { hasWorked } = registryOf(this.#peer);
    const isLeaving = this.#hasOptedOut || this.#hooks.hasDrainBegun;
    const isRetiring = this.#directory.readRetiring();
    return { hasWorked, isSettled: this.#isSettled, isLeaving, isRetiring, replaced: this.#holder.replaced };
  }

  /**
   * Calls go to a killed holder until their process has declared it dead. A process that had no link to the holder,
   * such as its successor under a supervisor, would take seconds to find out. So each process checks a holder that was
   * replaced.
   */
  #checkReplacedHolders(): void {
    const { processes } = this.#requests;
    const before = this.#checked;
    const replaced = new Set(processes.map((one) => one.replaced));
    const listed = processes.filter(({ id, process }) => id !== this.#peer.id && replaced.has(process));
    this.#checked = new Set(listed.map(({ process }) => process));
    for (const { id, process } of listed)
      if (!before.has(process)) this.#hooks.schedule.runner.call((core, now) => core.check(now, id as PeerId));
  }

  /** See `LeavingDirectory.keeps`. */
  #keeps(queue: string): boolean {
    const requests = this.#requests.byQueue.get(queue) ?? [];
    if (requests.some((request) => request.stored && this.#isLocal(request))) return true;
    return this.interestIn({ name: queue, requests }) !== "declined" && this.hasFile(queue);
  }

  #hasPeer(id: string): boolean {
    const state = this.#hooks.peer(id);
    return state !== undefined && this.#isLocal({ id, process: processName(state) });
  }

  #isLocal({ id, process }: Published<object>): boolean {
    if (id === this.#peer.id) return true;
    if (!this.#isListed.has(process)) this.#isListed.set(process, this.#directory.maxPauseMsOf(process) !== undefined);
    return this.#isListed.get(process)!;
  }

  /** Whether a process outside the directory stores a queue, or has it open. */
  #isUsedElsewhere(requests: QueueFacts["requests"]): boolean {
    return requests.some((request) => needsReplicas(request) && !this.#isLocal(request));
  }

  #siblings(): Published<ProcessTraits>[] {
    return this.#requests.processes.filter((one) => one.id !== this.#peer.id && this.#isLocal(one));
  }

  /**
   * Whether a leaving holder must hand its jobs over. It need not if another process of the directory stays, because
   * the directory then remains a replica. Processes of the same directory can also open the files themselves, so the
   * last holder hands over only if there are processes outside the directory.
   */
  #needsHandover(): boolean {
    const siblings = this.#siblings();
    if (siblings.some(({ isLeaving }) => !isLeaving)) return false;
    const present = this.#peer.peers({ where: { status: ["alive", "suspect"], dialect: "native", isObserver: false } });
    return present.some(({ isSelf, id }) => !isSelf && !siblings.some((sibling) => sibling.id === id));
  }

  /** Repeats the holder's errors in each process that uses the queue, because the holder's log may go unread. */
  #passErrorsOn(queues: ReadonlySet<string>): void {
    if (this.#holder.state === "holding" || this.#holder.state === "failing") return;
    for (const queue of this.#reported.keys()) if (this.errorOf(queue) === undefined) this.#reported.delete(queue);
    for (const queue of queues) {
      const error = this.errorOf(queue);
      if (error === undefined || error === this.#reported.get(queue) || this.#requests.own(queue).use === undefined)
        continue;
      this.#reported.set(queue, error);
      const message = `${titleOf(queue)} is not stored: ${error}`;
      this.#hooks.emit({ type: "storage", code: "queue-not-stored", path: this.#directory.path, message });
    }
  }
}
