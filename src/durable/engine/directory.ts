/** A peer's part in its data directory: it may hold the files, and then runs the directory's replica. */

import { type DataDirectory, optOutKey, upgradesKey } from "../../peer/api/data-directory.ts";
import { closedError, HearsayError } from "../../peer/api/errors.ts";
import type { ExtensionHooks } from "../../peer/api/extension.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { fileTrouble } from "../../peer/storage/file-trouble.ts";
import type { Address } from "../../protocol/core/model/address.ts";
import type { PeerId } from "../../protocol/core/model/identity.ts";
import type { FoundingWait } from "../deployment/status.ts";
import { type Affiliation, type Host, type HostTraits, Survey } from "../deployment/survey.ts";
import { type Condition, repeatDelayMs } from "../queue/group/condition.ts";
import { describeFirstStartWait } from "../queue/group/first-start-wait.ts";
import { memberOf, queuePrefix } from "../queue/group/members.ts";
import {
  mergedOptions,
  type ProcessTraits,
  type Published,
  type QueueRequest,
  Requests,
} from "../queue/group/storage-requests.ts";
import { registryOf } from "../queue/local-queues.ts";
import { titleOf } from "../queue/model/store-name.ts";
import { Announcements } from "./announcements.ts";
import { Departure } from "./departure.ts";
import type { DirectoryView } from "./directory-view.ts";
import { firstStartWait, firstVoterFor } from "./first-start.ts";
import { Holder } from "./holder.ts";
import { Homes } from "./homes.ts";
import { OlderProcesses } from "./older-processes.ts";
import { portOf } from "./port-of.ts";
import { awaitVote } from "./readiness.ts";
import { ReplicaHost } from "./replica-host.ts";
import { Retirement } from "./retirement.ts";
import { wishFor } from "./wishes.ts";

/** The presence list of the replicas of data directories, and the topic of their calls. */
export const replicasTopic = "\u0001hearsay/replicas";
/** A process that has run for this long is assumed to be a service, and not a short-lived script. */
const settledMs = 5_000;
/** How long opening waits for the network's announcements. After that, only an event reports unusable files. */
const joinMaxMs = 1_000;
/** How long a listing waits for the holder, which may be stalled or have another secret. It then lists what is known. */
const openMaxMs = 30_000;
/** The symbol is global, because a process may load several copies of this module. */
const directoryKey = Symbol.for("hearsay.queues.directory");

/** The data directory of one peer. */
export class Directory implements DirectoryView {
  readonly retirement: Retirement;
  readonly peer: Peer;
  readonly hooks: ExtensionHooks;
  readonly requests: Requests;
  readonly announcements: Announcements;
  readonly #directory: DataDirectory;
  readonly #holder: Holder;
  readonly #departure: Departure;
  readonly #homes: Homes;
  readonly #older: OlderProcesses;
  /** Whether each process is listed in the directory. A process is listed before it joins, and again after a deletion. */
  readonly #isListed = new Map<string, boolean>();
  /** The replaced holders that are still members, and that this process has checked. */
  #checked = new Set<string>();
  /** Set while this process holds the files, and there is anything to store. */
  #host: ReplicaHost | undefined;
  #isHolding = false;
  /** {@link isOneOfSeveral} when the replica started. Reading it for each view would cost a system call. */
  #wasOneOfSeveral = false;
  #threadError: string | undefined;
  #isSettled = false;
  #firstVoter: string | undefined;
  #startWait: FoundingWait | undefined;
  #isAskingToStart = false;
  /** See `ProcessTraits.hasUnlistedFiles`. */
  #hasUnlistedFiles = false;
  /** The other deployments, as far as the wishes depend on them. */
  #neighbors = "";
  /** The error that this process has last reported, for each name. */
  readonly #reported = new Map<string, string>();
  #hasWarnedOfCutOff = false;
  #hasReportedUpgrade = false;

  /** @returns undefined if the peer has no directory, or has not begun to store its queues */
  static of(peer: Peer): Directory | undefined {
    return Reflect.get(peer, directoryKey);
  }

  /** Makes a peer take part in holding its directory. A second call does nothing. */
  static start(peer: Peer, hooks: ExtensionHooks): void {
    if (!(directoryKey in peer)) Object.defineProperty(peer, directoryKey, { value: new Directory(peer, hooks) });
  }

  /** Makes a peer leave the files to the other processes for good, even if its storage has yet to start. */
  static optOut(peer: Peer): void {
    Object.defineProperty(peer, optOutKey, { value: true });
    Directory.of(peer)?.publishTraits();
  }

  private constructor(peer: Peer, hooks: ExtensionHooks) {
    const directory = hooks.dataDirectory!;
    const requests = Requests.of(peer, hooks);
    this.peer = peer;
    this.hooks = hooks;
    this.requests = requests;
    this.#directory = directory;
    this.announcements = new Announcements(peer, hooks, replicasTopic);
    this.#older = OlderProcesses.of(peer, hooks);
    this.retirement = new Retirement(this);
    this.#homes = new Homes(this, (names) => this.review(names));
    // This must come before the `Holder`, whose close hook frees the lock that the departure reads in its own.
    this.#departure = new Departure(this);
    this.#holder = new Holder({
      peer,
      hooks,
      requests,
      directory,
      queues: {
        start: () => this.#hold(),
        stop: () => this.#release(),
        close: () => this.#close(),
        handOver: () => this.#departure.passLead(),
        checkFiles: () => this.#checkFiles(),
        openNewFiles: () => this.#host ?? this.review(),
      },
      traits: () => this.#processTraits(),
      // A draining process with open queues still takes the lock, because it may have results to store, and be the
      // directory's last process.
      isWilling: () => !this.#hasOptedOut && !this.#awaitsUpgrade && (!peer.isDraining || requests.hasOpenQueues),
      hasData: (holder) => this.announcements.others.some(({ process, hasData }) => process === holder && hasData),
      siblings: () => this.siblings,
    });
    const publish = (): void => this.publishTraits();
    publish();
    Object.assign(registryOf(peer), {
      onFirstWorker: publish,
      awaitVote: () => (hooks.hasContacts ? awaitVote(this) : undefined),
      explainFirstStart: () => this.#explainFirstStart(),
      explainUpgrade: () => (this.#awaitsUpgrade ? this.#older.reason : undefined),
      holdsDatabase: () => this.#holder.isTaken && this.hasDatabase && this.error === undefined,
    });
    peer.onDrain(publish);
    directory.onProfileChange(publish);
    directory.onCheck(() => {
      const running = new Set(requests.processes.map(({ process }) => process));
      for (const [process, isListed] of this.#isListed)
        if (!isListed || !running.has(process)) this.#isListed.delete(process);
      this.retirement.check();
    });
    // The process that changes the mark of retirement publishes its traits, so the holder need not wait for its next check.
    requests.onChange((names) => {
      this.retirement.check();
      this.#checkReplacedHolders();
      this.review(names);
    });
    this.announcements.onChange(hooks.schedule.once(() => this.review()));
    this.announcements.onChange(hooks.schedule.once(() => this.#hasUnlistedFiles && publish()));
    this.#older.onChange(hooks.schedule.once(() => this.review()));
    if (hooks.peer(peer.id)!.isObserver) return;
    hooks.schedule.after(settledMs, () => {
      this.#isSettled = true;
      publish();
    });
  }

  get changes(): Condition {
    return this.#holder.changes;
  }

  get replica(): Host | undefined {
    const local = this.announcements.all.filter(({ peer, process }) => this.isLocal({ id: peer, process }));
    return local.sort((one, other) => other.openedAt - one.openedAt)[0];
  }

  get host(): ReplicaHost | undefined {
    return this.#host;
  }

  get survey(): Survey {
    return new Survey(this.announcements.all, this.#affiliation);
  }

  get siblings(): Published<ProcessTraits>[] {
    return this.requests.processes.filter((one) => one.id !== this.peer.id && this.isLocal(one));
  }

  get names(): string[] {
    const peers = new Set(this.survey.hosts.flatMap(({ peer, hasData }) => (hasData ? peer : [])));
    const entries = this.peer.presence(`${queuePrefix}*`).list();
    const stored = entries.filter((entry) => peers.has(entry.peer.id!) && memberOf(entry)?.replica?.hasFile);
    return [
      ...new Set([...stored.map(({ map }) => map.slice(queuePrefix.length)), ...(this.#host?.names.keys() ?? [])]),
    ].sort();
  }

  get error(): string | undefined {
    const error = this.replica?.errorKind === "fenced" ? undefined : this.replica?.error;
    return (
      this.#holder.failure ??
      this.#threadError ??
      (error && `cannot use the data directory ${this.#directory.path}: ${error}`)
    );
  }

  /** Whether the directory has shared a deployment with another, and has not been recovered to one copy since. */
  get isOneOfSeveral(): boolean {
    return this.#directory.readCopies() === 2;
  }

  get queues(): { replicas: { secure(isForced: boolean): Promise<void> }[] } {
    return {
      replicas: [{ secure: async (isForced) => (isForced ? undefined : this.#departure.handOverIfDraining()) }],
    };
  }

  get #hasOptedOut(): boolean {
    return optOutKey in this.peer;
  }

  get #hasStored(): boolean {
    return this.#directory.hasStored?.() ?? this.hasDatabase;
  }

  /** Once a directory or its deployment has been upgraded, a stray process of an earlier release stops only itself. */
  get #awaitsUpgrade(): boolean {
    const older = this.#older;
    if (!older.isAny || this.#hasStored) return false;
    return older.isInDirectory || this.survey.history === undefined;
  }

  get #affiliation(): Affiliation {
    return { services: this.hooks.serviceNames, history: this.replica?.history };
  }

  get hasDatabase(): boolean {
    try {
      return this.#directory.hasQueueFiles();
    } catch {
      // The holder reports a directory that can't be read.
      return false;
    }
  }

  errorOf(_name: string): string | undefined {
    return this.error;
  }

  /** Whether the directory may have a name. That is not known while its holder changes. */
  hasFile(name: string): boolean {
    return this.replica?.isListed ? this.names.includes(name) : this.hasDatabase;
  }

  /** Whether a process is one of the directory's. */
  isLocal({ id, process }: Published<object>): boolean {
    if (id === this.peer.id) return true;
    if (!this.#isListed.has(process)) this.#isListed.set(process, this.#directory.maxPauseMsOf(process) !== undefined);
    return this.#isListed.get(process)!;
  }

  publishTraits(): void {
    this.requests.setTraits(this.#processTraits());
    this.#host?.refresh();
  }

  /** See {@link Departure.offer}. */
  offerVote(): Promise<void> {
    return this.#departure.offer();
  }

  withdrawOffer(): void {
    this.#departure.withdrawOffer();
  }

  /** Opens the files if this process is the holder. @throws HearsayError as a rejection: `storage`, `closed` */
  async store(name: string): Promise<void> {
    const holder = this.#holder;
    if (!(await holder.changes.until(() => holder.state !== "starting"))) throw closedError();
    if (holder.failure !== undefined) throw new HearsayError("storage", holder.failure);
    if (holder.state !== "holding") return;
    this.#startHost();
    if (this.#threadError !== undefined) throw new HearsayError("storage", this.#threadError);
    this.review([name]);
    // Before the peer has joined, the replica can't know whether it may use its files. With a neighbor, that is soon.
    const hasJoined = (): boolean => this.announcements.isReady && this.requests.isReady;
    if (!hasJoined() && this.hasDatabase && !this.peer.isAlone)
      await this.hooks.schedule.runner.settle(hasJoined, joinMaxMs);
    if (!hasJoined()) return;
    await holder.changes.until(() => this.#host === undefined || this.#host.state !== undefined);
    // A process that has just lost the lock is a client, and the next holder serves its request.
    const error = this.#host?.state?.error && this.error;
    // Calls wait for space, and other machines stand in for a disk that fails. But the start must show a wrong volume.
    const { errorKind } = this.#host?.state ?? {};
    const mayPass = errorKind === "full" || errorKind === "hanging";
    const isFatal = errorKind === "foreign" || (!mayPass && !this.survey.hasMajority);
    if (error && isFatal) throw new HearsayError("storage", error);
  }

  async whenOpen(): Promise<boolean> {
    const isOpen = (): boolean => {
      const { replica } = this;
      if (this.#hasOptedOut || this.error !== undefined) return true;
      if (replica === undefined) return !this.hasDatabase;
      return replica.isListed === true && (this.#host?.hasJoinedAll ?? true);
    };
    await this.changes.until(isOpen, openMaxMs);
    return !this.changes.isEnded;
  }

  /** Brings the replica into line with the network. @param names - those whose requests have changed */
  review(names: Iterable<string> = []): void {
    const { requests, announcements, hooks } = this;
    if (hooks.schedule.isEnded || !requests.isReady || !announcements.isReady) return;
    if (this.#reportUpgrade()) return void this.changes.notify();
    const changed = new Set(names);
    const isNew = this.#host === undefined;
    if (isNew && this.#isHolding && this.#needsReplica()) this.#startHost();
    const host = this.#host;
    const neighbors = JSON.stringify(
      announcements.all
        .map((one) => [one.services, one.isDedicated, one.history?.deployment, one.leadership !== undefined])
        .sort(),
    );
    if (isNew || neighbors !== this.#neighbors) for (const name of requests.byQueue.keys()) changed.add(name);
    this.#neighbors = host === undefined ? "" : neighbors;
    if (host !== undefined) {
      for (const name of changed) this.#wish(host, name);
      this.#considerFirstStart();
      host.refresh();
      this.#homes.review();
      this.#rememberCompany();
    }
    this.#reportError();
    this.changes.notify();
  }

  /** @returns whether the directory waits for processes of an earlier release */
  #reportUpgrade(): boolean {
    const { path } = this.#directory;
    const isWaiting = this.#awaitsUpgrade;
    const message =
      isWaiting &&
      !this.#hasReportedUpgrade &&
      `the data directory ${path} stays as it is, because ${this.#older.reason}`;
    this.#hasReportedUpgrade = isWaiting;
    if (message) this.hooks.emit({ type: "storage", code: "upgrade-waiting", path, message });
    return isWaiting;
  }

  #hold(): void {
    this.#isHolding = true;
    this.hooks.schedule.soon(() => this.review());
  }

  /** A directory that only keeps maps needs no thread, and a command that only looks at it must create no files. */
  #needsReplica(): boolean {
    if (this.hasDatabase || this.#isWanted()) return true;
    return (
      !this.hooks.peer(this.peer.id)!.isObserver && (this.hooks.hasContacts || this.announcements.others.length > 0)
    );
  }

  #isWanted(passes = (_copies: number | undefined): boolean => true): boolean {
    return this.requests.byQueue.keys().some((name) => {
      const wish = this.#wishOf(name);
      return wish?.mayCreate === true && passes(wish.copies);
    });
  }

  #startHost(): void {
    if (this.#host !== undefined || !this.#isHolding || this.changes.isEnded || this.#threadError !== undefined) return;
    this.#neighbors = "";
    try {
      this.#wasOneOfSeveral = this.isOneOfSeveral;
      this.#host = this.#newHost();
    } catch (error) {
      this.#threadFailed((error as Error).message);
    }
  }

  /** The next check of the directory tries again. */
  #threadFailed(cause: string): void {
    this.#host = undefined;
    this.#threadError = `cannot run the thread that stores the queues of ${this.#directory.path}: ${cause}`;
    this.#reportError();
  }

  #newHost(): ReplicaHost {
    const { peer, hooks, announcements } = this;
    return new ReplicaHost({
      peer,
      hooks,
      announcements,
      topic: replicasTopic,
      hasFile: true,
      // Each presence list becomes ready by itself.
      isHeldBack: () => (this.#older.isReady ? this.#awaitsUpgrade : !this.#hasStored),
      openPort: portOf(hooks),
      traits: () => this.#hostTraits(),
      hasHeld: (process) => this.#holder.hasHeld(process),
      circumstances: () => ({
        isExiting: this.#departure.isExiting,
        isOneOfSeveral: this.#wasOneOfSeveral,
        predecessors: this.announcements.others.flatMap(({ peer: id, process }) =>
          this.isLocal({ id, process }) ? process : [],
        ),
        adoptFrom: mergedOptions([...this.requests.byQueue.values()].flat()).adoptFrom,
        startWait: this.#startWait,
      }),
      changed: () => this.#changed(),
      namesChanged: (name) => this.hooks.schedule.soon(() => this.#host && this.#wish(this.#host, name)),
      giveUpHome: (name) => this.#homes.giveUp(name),
      take: (output) => {
        if (output.type === "stopped") this.#threadFailed(output.error!);
        // If the lock can't be taken back at once, the next regular check tries again.
        if (output.type === "fenced" && this.#host?.state?.errorKind !== "fenced") this.#holder.checkNow();
      },
    });
  }

  #changed(): void {
    this.changes.notify();
    this.#departure.changed();
  }

  async #release(): Promise<void> {
    const host = this.#host;
    this.#isHolding = false;
    this.#host = undefined;
    await host?.stop();
  }

  /** The lock is still this process's. So if the replica has lost its files, they were deleted, and it writes them again. */
  #checkFiles(): void {
    this.#threadError = undefined;
    this.#host?.send({ type: "relock" });
    this.#host?.check();
  }

  /** A closing peer takes no more calls. So a follower stops at once, and a leader serves its own last calls. */
  async #close(): Promise<void> {
    const host = this.#host;
    if (host !== undefined) await Promise.race([host.whenClientsEnded(), this.#departure.whenFollowing()]);
    if (this.#holder.hasLock) host?.send({ type: "relock" });
    await this.#release();
  }

  #requestsFor(name: string): Published<QueueRequest>[] {
    const { requests, peer, announcements } = this;
    const others = (requests.byQueue.get(name) ?? []).filter(({ id }) => id !== peer.id);
    return [{ ...requests.own(name), id: peer.id, process: announcements.self.process }, ...others];
  }

  #wishOf(name: string): ReturnType<typeof wishFor> {
    const own = this.#affiliation;
    const hosts = this.announcements.all;
    return wishFor(name, this.#requestsFor(name), {
      own,
      hosts,
      isLocal: (request) => this.isLocal(request),
      servicesOf: ({ process }) => this.requests.processes.find((one) => one.process === process)?.services,
      homes: this.#homes,
    });
  }

  #wish(host: ReplicaHost, name: string): void {
    host.setWish(name, this.#wishOf(name));
  }

  #hostTraits(): HostTraits {
    const { hooks, requests } = this;
    const isDedicated = requests.byQueue
      .values()
      .some((all) => all.some((one) => one.isDedicated && this.isLocal(one)));
    return {
      services: hooks.serviceNames,
      createdAt: this.#directory.profile.createdAt,
      maxPayloadBytes: hooks.maxPayloadBytes,
      isDedicated: isDedicated || undefined,
      isDraining: this.#departure.isDraining || undefined,
      isOffering: this.#departure.isOffering || undefined,
      isExiting: this.#departure.isExiting || undefined,
      isRetiring: this.retirement.isMarked || undefined,
      firstVoter: this.#firstVoter,
    };
  }

  #processTraits(): ProcessTraits {
    this.#hasUnlistedFiles = !this.#hasOptedOut && this.replica === undefined && this.hasDatabase && !this.#hasStored;
    return {
      hasUnlistedFiles: this.#hasUnlistedFiles || undefined,
      hasWorked: registryOf(this.peer).hasWorked,
      isSettled: this.#isSettled,
      isLeaving: this.#hasOptedOut || this.hooks.hasDrainBegun,
      isRetiring: this.#directory.readRetiring(),
      replaced: this.#holder.replaced,
      services: this.hooks.serviceNames,
    };
  }

  /** The empty directories of this service, unless one of them knows of a deployment. */
  get #emptyKin(): readonly Host[] | undefined {
    const { own } = this.announcements;
    const { history, kin } = this.survey;
    return own === undefined || own.error !== undefined || history !== undefined ? undefined : kin;
  }

  #considerFirstStart(): void {
    const kin = this.#emptyKin?.filter(({ error }) => error === undefined);
    const { process } = this.announcements.self;
    this.#firstVoter = kin && firstVoterFor({ process, firstVoter: this.#firstVoter }, kin);
    if (kin === undefined) this.#startWait = undefined;
    else if (!this.#isAskingToStart) void this.#askToStart();
  }

  /** Every empty directory asks, because any of them may be the one that explains the wait. */
  async #askToStart(): Promise<void> {
    const { hooks, announcements, requests, peer } = this;
    const { process } = announcements.self;
    const wishes = (): "one copy" | boolean =>
      this.#isWanted((copies) => copies === 1) ? "one copy" : this.#isWanted();
    const withoutDirectory = new Set<Address>();
    this.#isAskingToStart = true;
    for (let round = 0; this.#emptyKin !== undefined && !this.changes.isEnded; round++) {
      const { others: seen, own } = announcements;
      // An application that passes `copies: 1` has accepted that its machine works alone.
      const wished = wishes();
      const needsNoConsent = wished === "one copy";
      const peers = requests.processes.filter(({ id }) => id !== peer.id).map(({ id }) => id);
      const upgrade = own?.upgrade?.startWait;
      const firstStart =
        needsNoConsent || upgrade
          ? undefined
          : await firstStartWait(hooks, () => announcements.all, peers, withoutDirectory);
      const wait = typeof upgrade === "object" ? upgrade : (firstStart ?? this.#waitForUnlistedFiles());
      const kin = this.#emptyKin;
      if (kin === undefined || this.changes.isEnded) break;
      this.#startWait = wait;
      this.#host?.refresh();
      const isNamed = kin.every(({ firstVoter, error }) => firstVoter === process || error !== undefined);
      const mayCreateFiles =
        !hooks.peer(peer.id)!.isObserver || this.#isWanted() || (upgradesKey in peer && this.hasDatabase);
      if (wait === undefined && isNamed && mayCreateFiles && !this.#awaitsUpgrade)
        this.#host?.send({ type: "bootstrap" });
      // An address that begins to answer changes no announcement, so that wait needs a timer.
      const pauseMs = wait?.cause === "unanswered" ? repeatDelayMs(round) : Number.POSITIVE_INFINITY;
      await this.changes.until(
        () => announcements.others !== seen || announcements.own !== own || wishes() !== wished,
        pauseMs,
      );
    }
    this.#isAskingToStart = false;
  }

  /**
   * When the last process of an earlier release stops, all directories start at once. If an empty directory began the
   * deployment before the others had announced their old files, it would answer as if there were no jobs.
   */
  #waitForUnlistedFiles(): FoundingWait | undefined {
    const others = this.requests.processes.filter((one) => one.hasUnlistedFiles && !this.isLocal(one));
    const addresses = others.flatMap(({ id }) => this.hooks.peer(id)?.address ?? []).sort();
    return addresses.length === 0 ? undefined : { cause: "unanswered", addresses };
  }

  #explainFirstStart(): string | undefined {
    for (const name of registryOf(this.peer).byName.keys()) {
      const entries = this.peer.presence(queuePrefix + name).list();
      const wait = entries.map((entry) => memberOf(entry)?.replica?.startWait).find((one) => one !== undefined);
      if (wait === undefined) continue;
      const { text, remedy } = describeFirstStartWait(name, wait);
      return `${titleOf(name)} ${text}: ${remedy}`;
    }
    return undefined;
  }

  /** Elections must know of the other machines before the files are open, and even after a restart without peers. */
  #rememberCompany(): void {
    const { hooks } = this;
    const { own } = this.announcements;
    const { voters, kin, leader } = this.survey;
    if (own?.history === undefined) return;
    const hasCompany = voters.some(({ id }) => id !== own.id);
    const isSingle = leader === own && !hasCompany && this.#host!.names.values().every(({ copies }) => copies === 1);
    const { path } = this.#directory;
    try {
      if (hasCompany && !this.isOneOfSeveral) this.#directory.writeCopies(2);
      else if (isSingle && this.#host!.names.size > 0 && this.isOneOfSeveral) this.#directory.writeCopies(1);
    } catch (error) {
      const message = `cannot record in ${path} how many copies its queues have: ${fileTrouble(error as Error)}`;
      if (this.#reported.get("") !== message)
        hooks.emit({ type: "storage", code: "directory-unusable", path, message });
      this.#reported.set("", message);
    }
    if (!hasCompany || hooks.hasContacts || kin.length > 1 || this.#hasWarnedOfCutOff) return;
    this.#hasWarnedOfCutOff = true;
    const where = voters.map(({ address }) => address).join(", ");
    const message = `the data directory ${path} is one of several that store its queues (last seen at ${where}), but has no seeds or peers, so its queues wait for the others. Set HEARSAY_PEERS or HEARSAY_SEEDS, HEARSAY_LISTEN and HEARSAY_SECRET as on the other machines. If those are gone for good, run: hearsay queue recover --copies 1`;
    hooks.emit({ type: "storage", code: "peers-missing", path, message });
  }

  /** Repeats the replica's error in each process that uses a queue, because the holder's log may go unread. */
  #reportError(): void {
    const { error } = this;
    const { path } = this.#directory;
    const before = this.#reported.get("files");
    if (this.#holder.state === "failing" || this.replica?.errorKind === "fenced" || error === before) return;
    if (error === undefined && this.replica === undefined) return;
    if (!this.#isHolding && !this.requests.hasOpenQueues) return;
    if (error === undefined) this.#reported.delete("files");
    else this.#reported.set("files", error);
    const event =
      error === undefined
        ? ({ code: "file-recovered", message: `the data directory ${path} can be used again` } as const)
        : ({ code: "file-unusable", message: error } as const);
    this.hooks.emit({ type: "storage", path, ...event });
  }

  /**
   * Calls go to a killed holder until their process has declared it dead. A process that had no link to the holder, such as
   * its successor under a supervisor, would take seconds to find out. So each process checks a holder that was replaced.
   */
  #checkReplacedHolders(): void {
    const { processes } = this.requests;
    const before = this.#checked;
    const replaced = new Set(processes.map((one) => one.replaced));
    const listed = processes.filter(({ id, process }) => id !== this.peer.id && replaced.has(process));
    this.#checked = new Set(listed.map(({ process }) => process));
    for (const { id, process } of listed)
      if (!before.has(process)) this.hooks.schedule.runner.call((core, now) => core.check(now, id as PeerId));
  }
}
