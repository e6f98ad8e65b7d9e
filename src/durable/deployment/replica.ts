/**
 * One replica of a deployment, from the opening of its files to their close. It decides to which history the files
 * belong, runs Raft and the servers on them, and tells its host what to announce.
 *
 * Specification: docs/internals/protocol/queues.md.
 */
import { type Random, seededRandom } from "../../protocol/core/random.ts";
import { backoffMs } from "../../protocol/core/timing/backoff.ts";
import { emptyBase, firstBase, recoverAsOnlyVoter } from "../raft/bootstrap.ts";
import type { ReplicaId } from "../raft/types.ts";
import { DamageError, FencedError, mustHold } from "../storage/damage.ts";
import type { Storage, Volume } from "../storage/types.ts";
import type { Input, Output, ReplicaOptions, Runtime, View, Wish } from "./channel.ts";
import { DeploymentClock } from "./clock.ts";
import { copiesOf, severalCopies } from "./copies.ts";
import { decodeEntry, machineVersion } from "./entry.ts";
import { type History, idOfHistory, isSameHistory, recovered, splitOf } from "./history.ts";
import { Links } from "./links.ts";
import { isAtRest } from "./placement.ts";
import { RaftDriver } from "./raft-driver.ts";
import { followsFromEntry } from "./replicated-state.ts";
import { missingCopiesOf, replicationOf, votersOf } from "./replication-status.ts";
import type { StoredResource } from "./resources.ts";
import { Servers } from "./servers.ts";
import type { Service, Summary } from "./service.ts";
import type { ReplicationStatus, VoterStatus } from "./status.ts";
import { type Host, type ReplicaState, Survey, type Voter } from "./survey.ts";
import { Upkeep } from "./upkeep.ts";

/** The backoff after the files have failed. They may stay unusable until an operator repairs them. */
const retryFirstMs = 250;
const retryMaxMs = 10_000;
/** The stored difference between the two clocks is written again once it is this far off. */
const skewToleranceMs = 250;
/** The announced space changes only by more than this share, so that a busy disk causes no gossip. */
const spaceTolerance = 1 / 16;
/** How long the reply to a recovery waits for the voters on which the deployment settles. */
const settleMaxMs = 2_000;

/** What belongs to one copy, and is stored with its log. */
interface Label {
  readonly id: ReplicaId;
  readonly network: string;
  readonly history?: History | undefined;
  /** How far the deployment's clock was ahead of the machine's. */
  readonly skewMs: number;
  /** What a replica without data remembers of the voters, so that it can say whom it waits for. */
  readonly voters?: readonly Voter[] | undefined;
}

/** What runs on open files. */
interface Running {
  readonly storage: Storage;
  readonly driver: RaftDriver;
  readonly links: Links;
  readonly clock: DeploymentClock;
}

/** A call of `recover` that has been granted. */
interface OpenRecovery {
  readonly call: string;
  readonly missing: readonly VoterStatus[];
  copies: number | undefined;
  /** The requests that wait for the result. */
  readonly ids: number[];
  isOverdue: boolean;
}

/** The replica. It is driven only by {@link handle} and by the timers of its runtime. */
export class Replica {
  readonly #volume: Volume;
  readonly #services: readonly Service[];
  readonly #runtime: Runtime;
  readonly #options: ReplicaOptions;
  readonly #random: Random;
  readonly #servers: Servers;
  readonly #wishes = new Map<string, Wish>();
  #view: View | undefined;
  #label: Label;
  #running: Running | undefined;
  #upkeep: Upkeep | undefined;
  #recovery: OpenRecovery | undefined;
  /** The deployment as of the last review, with this replica. */
  #survey: Survey = new Survey([], { services: [] });
  #self: Host | undefined;
  /** Whether this replica's history wins, and no earlier process with its ID is known to run. */
  #takesPart = false;
  #isServing = false;
  /** Whether the files are being opened, synced for a new history, or closed. */
  #isBusy = false;
  #failure: { readonly message: string; readonly count: number; cancelRetry(): void } | undefined;
  #openedAt = 0;
  #spaceBytes = 0;
  #twins: readonly string[] = [];
  readonly #damagedFiles: string[] = [];
  #draws = 0;
  /** The applied index at which a follower's summaries were last refreshed. */
  #summarizedIndex = 0;
  /** What the host has been told: the state in JSON, and the `copies` of each name. */
  #announced = "";
  readonly #names = new Map<string, number>();
  #outputs: Output[] = [];
  #needsReview = false;
  #isStepping = false;
  #isStopped = false;

  constructor(volume: Volume, services: readonly Service[], runtime: Runtime, options: ReplicaOptions) {
    this.#volume = volume;
    this.#services = services;
    this.#runtime = runtime;
    this.#options = options;
    this.#random = seededRandom(options.randomSeed);
    this.#label = this.#newLabel();
    this.#servers = new Servers({
      runtime,
      path: () => this.#running?.storage.path ?? "",
      running: () => this.#running,
      isServing: () => this.#isServing,
      isWindingDown: () => this.#survey.healthyVoters.every(({ isDraining }) => isDraining),
      copiesOf: (resource) => this.#copiesOf(resource),
      missingCopiesOf: (resource) => missingCopiesOf(this.#survey, this.#copiesOf(resource)),
      replicationOf: (resource) => this.#replicationOf(resource),
      applied: ({ name }) => this.#wishes.has(name) || this.#upkeep?.touch(name),
      run: this.#run,
      emit: (output) => this.#outputs.push(output),
    });
  }

  /** Takes inputs that have arrived together. Their changes share an entry and a sync. */
  handle(inputs: readonly Input[]): void {
    this.#run(() => {
      this.#running?.clock.checkMachine();
      for (const input of inputs) this.#guarded(() => this.#take(input));
    });
  }

  /** What the `summary` outputs will say next. Only a host on the same thread can ask. */
  summaryOf(name: string): Summary | undefined {
    return this.#servers.summaryOf(name);
  }

  /** Runs code, and then all the work that follows from it. */
  readonly #run = (code: () => void): void => {
    if (this.#isStopped) return;
    // A blocking sync calls back within a step.
    if (this.#isStepping) return void code();
    this.#isStepping = true;
    this.#guarded(code);
    while (!this.#isStopped && this.#guarded(() => this.#step()) !== false);
    this.#isStepping = false;
    this.#flush();
  };

  #guarded<Value>(code: () => Value): Value | undefined {
    try {
      return code();
    } catch (error) {
      this.#fail(error);
      return undefined;
    }
  }

  /** @returns whether more may be left to do */
  #step(): boolean {
    if (this.#running?.clock.hasStepped) this.#clockStepped(this.#running);
    if (this.#needsReview) {
      this.#needsReview = false;
      this.#review();
      return true;
    }
    if (this.#servers.step()) return true;
    if (this.#takesPart && (this.#upkeep?.step() || this.#running?.driver.step())) return true;
    const isLeaving = this.#survey.isMajorityLeaving;
    this.#servers.postSummaries(isLeaving || this.#view?.isExiting === true);
    if (isLeaving && this.#isServing && this.#servers.awaited !== this.#self?.leadership?.awaits) this.#changed();
    return this.#needsReview;
  }

  #flush(): void {
    if (this.#outputs.length === 0) return;
    const outputs = this.#outputs;
    this.#outputs = [];
    this.#runtime.post(outputs);
  }

  readonly #changed = (): void => {
    this.#needsReview = true;
  };

  #take(input: Input): void {
    switch (input.type) {
      case "request":
        return void this.#servers.respond(input);
      case "answer":
        return void this.#servers.takeAnswer(input.id, input.bytes);
      case "message":
        // The view that says whether this replica takes part may have come in the same batch.
        if (this.#needsReview) this.#review();
        if (this.#takesPart) this.#running?.links.receive(input.from, input.bytes);
        return;
      case "view":
        return void this.#takeView(input.view);
      case "wish":
        if (input.wish === undefined) this.#wishes.delete(input.name);
        else this.#wishes.set(input.name, input.wish);
        return void this.#upkeep?.touch(input.name);
      case "clients":
        return void this.#servers.setClients(input.name, input.clients);
      case "process":
        return void this.#servers.setStatus(input.process, input.status);
      case "doubt":
        return void this.#running?.driver.raft.doubt();
      case "check":
        return void this.#check();
      case "found":
        return void this.#found();
      case "recover":
        return void this.#recover(input);
      case "stop":
        return void this.#stop();
    }
  }

  #takeView(view: View): void {
    const before = this.#view;
    this.#view = view;
    this.#changed();
    this.#servers.changed();
    if (before === undefined || (this.#failure !== undefined && view.adoptFrom !== before.adoptFrom)) this.#open();
  }

  // The files

  #newLabel(): Label {
    return { id: this.#drawId(), network: this.#options.network, skewMs: 0 };
  }

  #drawId(): string {
    return `${this.#options.idPrefix}${(++this.#draws).toString(36)}`;
  }

  /** @param next - the label of new files. Default: that of a directory which knows nothing */
  #open(next?: Label): void {
    if (this.#isBusy || this.#running !== undefined) return;
    this.#failure?.cancelRetry();
    this.#isBusy = true;
    this.#volume.open().then(
      (storage) => {
        if (this.#isStopped) return storage.close();
        this.#run(() => this.#opened(storage, next));
      },
      (error) => this.#run(() => this.#fail(error)),
    );
  }

  #opened(storage: Storage, next: Label | undefined): void {
    const { network } = this.#options;
    try {
      const stored: Label | undefined = storage.label === undefined ? undefined : JSON.parse(storage.label);
      if (stored !== undefined && stored.network !== network && stored.network !== this.#view!.adoptFrom)
        throw new StorageRefusal(
          `${storage.path} belongs to the network ${JSON.stringify(stored.network)}, and not to ${JSON.stringify(network)}. If you have renamed the network, pass adoptFrom or --adopt-from with the old name`,
        );
      this.#label = stored ?? next ?? this.#newLabel();
      this.#openedAt = this.#runtime.wallMs();
      this.#spaceBytes = spaceOf(storage);
      this.#start(storage, { ...this.#label, network });
    } catch (error) {
      storage.close();
      throw error;
    }
  }

  /** Stores a label, and starts Raft once that and all earlier changes of the log are durable. */
  #start(storage: Storage, label: Label, clock = new DeploymentClock(this.#runtime, label.skewMs)): void {
    this.#halt();
    this.#isBusy = true;
    this.#label = label;
    const text = JSON.stringify(label);
    if (label.history !== undefined && text !== storage.label) storage.setLabel(text);
    storage.sync((error) => {
      if (this.#isStopped) return storage.close();
      this.#run(() => {
        try {
          if (error !== undefined) throw error;
          this.#running = this.#assemble(storage, clock);
        } catch (cause) {
          storage.close();
          throw cause;
        }
        this.#isBusy = false;
        this.#failure = undefined;
        this.#changed();
      });
    });
  }

  #assemble(storage: Storage, clock: DeploymentClock): Running {
    const { id, history } = this.#label;
    const shared = { storage, clock, runtime: this.#runtime, run: this.#run };
    const links = new Links({
      ...shared,
      history: history === undefined ? "" : idOfHistory(history),
      driver: () => driver,
      peerOf: (member) => this.#survey.hostOf(member)?.peer,
      post: (to, bytes) => this.#outputs.push({ type: "message", to, bytes }),
    });
    const driver: RaftDriver = new RaftDriver({
      ...shared,
      id,
      services: this.#services,
      random: this.#random,
      send: (message) => links.send(message),
      sendSnapshot: (to) => links.sendSnapshot(to),
      flush: () => this.#flush(),
      changed: this.#changed,
      restarted: () => this.#endTerm(),
      onFault: (error) => this.#reportFault(error),
    });
    return { storage, driver, links, clock };
  }

  #endTerm(): void {
    this.#upkeep?.end();
    this.#upkeep = undefined;
    this.#isServing = false;
    this.#servers.restart();
    this.#changed();
  }

  /** Stops all that runs on the files, and leaves them open. */
  #halt(): Running | undefined {
    const running = this.#running;
    this.#running = undefined;
    this.#takesPart = false;
    running?.driver.end();
    this.#endTerm();
    running?.links.end();
    return running;
  }

  /** Moves the files out of the way, and continues as an empty replica under a new ID. @returns where they are now */
  #setAside(reason: string, history: History | undefined): string {
    const { voters } = this.#self ?? this.#label;
    this.#halt()?.storage.close();
    this.#isBusy = false;
    const path = this.#volume.setAside(reason);
    this.#label = { ...this.#newLabel(), history, voters };
    this.#open(this.#label);
    return path;
  }

  /** Any error stops the replica, and never the process. It starts again from its files, which are the truth. */
  #fail(error: unknown): void {
    const path = this.#running?.storage.path ?? "";
    try {
      this.#halt()?.storage.close();
      this.#isBusy = false;
      if (error instanceof DamageError && this.#hasOtherVoters) return void this.#refill(path, error);
    } catch (cause) {
      this.#running = undefined;
      error = cause;
    }
    if (followsFromEntry(error) && !(error instanceof StorageRefusal)) this.#reportFault(error);
    const count = (this.#failure?.count ?? 0) + 1;
    this.#failure?.cancelRetry();
    // Only the host knows whether this process may take the files again.
    const delayMs =
      error instanceof FencedError ? Number.POSITIVE_INFINITY : backoffMs(count - 1, retryFirstMs, retryMaxMs);
    const cancelRetry = this.#runtime.after(delayMs, () => this.#run(() => this.#open()));
    this.#failure = { message: (error as Error).message, count, cancelRetry };
    if (error instanceof FencedError) this.#outputs.push({ type: "fenced" });
    this.#changed();
  }

  get #hasOtherVoters(): boolean {
    return this.#survey.voters.some(({ id }) => id !== this.#label.id);
  }

  #refill(file: string, { message }: Error): void {
    const path = this.#setAside("damaged", this.#label.history ?? this.#survey.history);
    this.#damagedFiles.push(path);
    const text = `${file || path} is damaged (${message}), and was set aside as ${path}. The other voters fill this data directory again`;
    this.#outputs.push({ type: "report", code: "file-damaged", path, message: text });
  }

  #reportFault(error: unknown): void {
    this.#outputs.push({ type: "fault", message: (error as Error).stack ?? String(error) });
  }

  #check(): void {
    const running = this.#running;
    if (running === undefined) return;
    mustHold(running.storage);
    this.#measureSpace(running.storage);
    this.#storeSkew(running);
    if (!this.#isServing && this.#summarizedIndex !== running.driver.state.appliedIndex)
      this.#servers.refreshSummaries();
    this.#summarizedIndex = running.driver.state.appliedIndex;
  }

  #measureSpace(storage: Storage): void {
    const bytes = spaceOf(storage);
    if (Math.abs(bytes - this.#spaceBytes) <= spaceTolerance * this.#spaceBytes) return;
    this.#spaceBytes = bytes;
    this.#changed();
  }

  #clockStepped(running: Running): void {
    running.clock.hasStepped = false;
    this.#storeSkew(running);
    this.#servers.changed();
  }

  #storeSkew({ storage, clock }: Running): void {
    if (this.#label.history === undefined || Math.abs(clock.skewMs - this.#label.skewMs) < skewToleranceMs) return;
    this.#relabel(storage, { skewMs: clock.skewMs });
  }

  /** Changes a part of the label on which no promise depends, so that it need not be synced. */
  #relabel(storage: Storage, change: Partial<Label>): void {
    this.#label = { ...this.#label, ...change };
    storage.setLabel(JSON.stringify(this.#label));
    storage.write();
  }

  #stop(): void {
    const running = this.#running;
    const finish = (): void => {
      running?.storage.close();
      this.#outputs.push({ type: "stopped" });
      this.#flush();
    };
    if (running !== undefined) this.#storeSkew(running);
    this.#halt();
    this.#isStopped = true;
    this.#failure?.cancelRetry();
    if (running === undefined) finish();
    else running.driver.close(finish);
  }

  // The deployment

  /** Brings everything into line with the announcements, and with this replica's role. */
  #review(): void {
    const view = this.#view;
    if (view === undefined) return;
    const running = this.#running;
    this.#resurvey(view);
    if (running !== undefined && !this.#followHistory(running, view)) return void this.#changed();
    const survey = this.#survey;
    if (running !== undefined) this.#steer(running, view);
    const isServing = this.#takesPart && running?.driver.isLeading === true;
    if (isServing !== this.#isServing) {
      this.#endTerm();
      this.#isServing = isServing;
      const parts = {
        ...running!,
        runtime: this.#runtime,
        wishes: this.#wishes,
        run: this.#run,
        changed: this.#changed,
      };
      if (isServing) this.#upkeep = new Upkeep(parts);
      if (isServing) this.#servers.restart();
      return;
    }
    if (this.#upkeep !== undefined) this.#upkeep.operatorsCopies ??= this.#recovery?.copies;
    if (this.#upkeep !== undefined && this.#recovery !== undefined) this.#recovery.copies = undefined;
    this.#upkeep?.review(survey, view);
    this.#announce();
    this.#finishRecovery();
  }

  #resurvey(view: View): void {
    const surveyWith = (state: ReplicaState): Survey => {
      this.#self = { ...state, ...view.self };
      return new Survey([this.#self, ...view.others], this.#self);
    };
    const state = this.#state(view);
    const before = this.#survey;
    this.#survey = surveyWith(state);
    const log = this.#running?.storage.log;
    if (log !== undefined && (this.#survey.leader === undefined || !this.#survey.hasMajority))
      this.#survey = surveyWith({ ...state, position: [log.termAt(log.lastIndex)!, log.lastIndex] });
    if (
      before.healthyVoters.length !== this.#survey.healthyVoters.length ||
      before.voters.length !== this.#survey.voters.length
    )
      this.#servers.changed();
  }

  #state({ self, others }: View): ReplicaState {
    const { id, history, voters: remembered = [] } = this.#label;
    const { storage, driver } = this.#running ?? {};
    const hasData = storage === undefined ? this.#self?.id === id && this.#self.hasData : storage.log.lastIndex > 0;
    const addressOf = (voter: ReplicaId): string =>
      (voter === id ? self : others.findLast((host) => host.id === voter))?.address ??
      driver!.state.resources.settings.voters[voter]?.address ??
      this.#self?.voters.find((known) => known.id === voter)?.address ??
      "";
    const voters = hasData
      ? driver?.members.voters.map((voter) => ({ id: voter, address: addressOf(voter) }))
      : remembered;
    const upkeep = this.#upkeep;
    return {
      id,
      version: machineVersion,
      openedAt: this.#openedAt,
      history,
      hasData,
      term: driver?.raft.term ?? 0,
      voters: voters ?? this.#self?.voters ?? [],
      leadership: upkeep && {
        learners: driver!.members.learners,
        votersMax: upkeep.votersMax,
        hasShrunk: upkeep.hasShrunk,
        lost: [...driver!.lost],
        awaits: this.#survey.isMajorityLeaving ? this.#servers.awaited : undefined,
      },
      spaceBytes: this.#spaceBytes,
      error: this.#failure?.message,
      twins: this.#twins.length > 0 ? this.#twins : undefined,
      damagedFiles: this.#damagedFiles.length > 0 ? this.#damagedFiles.slice(-4) : undefined,
    };
  }

  /**
   * Joins the history that wins, and gives up files that can't be part of it.
   *
   * @returns false if the replica starts again
   */
  #followHistory({ storage, driver, clock }: Running, view: View): boolean {
    const { history, leader, voters } = this.#survey;
    const { id, history: own } = this.#label;
    const { hasData, position } = this.#self!;
    if (history === undefined) return true;
    if (!isSameHistory(own, history)) {
      if (!hasData) this.#start(storage, { ...this.#newLabel(), history, voters }, clock);
      else if (leader !== undefined) this.#giveWay(driver, storage, own!, history);
      return hasData && leader === undefined;
    }
    const twin = view.others.find((host) => host.id === id && host.twins?.includes(view.self.process));
    if (twin !== undefined || this.#survey.leadership?.lost.includes(id)) {
      const path = this.#setAside("outdated", history);
      const cause = twin
        ? `is a copy of the one at ${twin.address}`
        : "has less than it has confirmed, as after the restore of an old disk";
      const message = `this data directory ${cause}. Its files were set aside as ${path}, and the other voters fill it again`;
      this.#outputs.push({ type: "report", code: "file-set-aside", path, message });
      return false;
    }
    if (!hasData && position === undefined && JSON.stringify(voters) !== JSON.stringify(this.#label.voters))
      this.#relabel(storage, { voters });
    return true;
  }

  #giveWay(driver: RaftDriver, storage: Storage, loser: History, winner: History): void {
    const { log } = storage;
    const split = splitOf(loser, winner);
    const hasMore = split === undefined || (log.termAt(log.lastIndex)! - split.term || log.lastIndex - split.index) > 0;
    const hasNames = driver.state.resources.byName.size > 0;
    this.#halt();
    this.#isBusy = true;
    // The database gets all that is applied, because it alone is read afterwards.
    driver.close(() =>
      this.#run(() => {
        storage.close();
        const path = this.#setAside("superseded", winner);
        if (hasMore && hasNames) this.#outputs.push({ type: "superseded", path, loser, winner });
      }),
    );
  }

  /** Tells Raft what the announcements say. */
  #steer({ storage, driver, links, clock }: Running, view: View): void {
    const survey = this.#survey;
    const { raft } = driver;
    const { id, history } = this.#label;
    // Two processes with one ID are a stalled holder and its successor, or a directory and its copy. Only the earlier one
    // can tell, by checking its files. The later one stays silent until then, unless the earlier one seems to stall.
    const namesakes = view.others.filter((host) => host.id === id);
    const isEarlier = ({ openedAt, process }: Host): boolean =>
      (openedAt - this.#openedAt || (process < view.self.process ? -1 : 1)) < 0;
    const twins = namesakes.filter((host) => !isEarlier(host)).map(({ process }) => process);
    if (twins.length > 0) mustHold(storage);
    if (twins.join() !== this.#twins.join()) this.#changed();
    this.#twins = twins;
    const isSilent = namesakes.some((host) => isEarlier(host) && !view.suspects.includes(host.process));
    this.#takesPart = history !== undefined && isSameHistory(history, survey.history) && !isSilent;
    const { leader } = survey;
    driver.isDormant =
      leader !== undefined &&
      leader.term >= raft.term &&
      !survey.isVoter(id) &&
      !leader.leadership!.learners.includes(id);
    for (const member of [
      ...raft.members.voters,
      ...raft.members.learners,
      ...(raft.leader === undefined ? [] : [raft.leader]),
    ])
      raft.setAlive(member, survey.isHealthy(member));
    const leading = raft.leader === undefined || raft.isLeader ? undefined : survey.hostOf(raft.leader);
    // A leader that has restarted, or stalls, may get no call that would reveal it. Its delayed jobs must still start.
    if (leading !== undefined && (view.suspects.includes(leading.process) || leading.leadership === undefined))
      raft.doubt();
    clock.isAlone = raft.members.voters.every((voter) => voter === id);
    links.review();
  }

  #announce(): void {
    const { driver } = this.#running ?? {};
    if (this.#isBusy && this.#failure === undefined) return;
    const { self } = this.#view!;
    const state = Object.fromEntries(
      Object.entries(this.#self!).filter(([key]) => !(key in self)),
    ) as unknown as ReplicaState;
    const text = JSON.stringify(state);
    // A replica that the leader has left out gets no more entries, so its names may have been deleted since.
    const resources =
      driver === undefined || driver.isDormant || !this.#takesPart ? undefined : driver.state.resources.byName;
    const tell = (name: string, copies: number | undefined): void => {
      if (copies === undefined) this.#names.delete(name);
      else this.#names.set(name, copies);
      this.#outputs.push({ type: "resource", name, copies });
      this.#servers.review(name);
    };
    for (const name of this.#names.keys()) if (!resources?.has(name)) tell(name, undefined);
    for (const [name, resource] of resources ?? []) {
      const copies = this.#copiesOf(resource);
      if (this.#names.get(name) !== copies) tell(name, copies);
    }
    if (text !== this.#announced) this.#outputs.push({ type: "state", state });
    this.#announced = text;
  }

  #copiesOf({ id, row, name }: StoredResource): number {
    const { settings } = this.#running!.driver.state.resources;
    if (id >= 0) return copiesOf(row, settings);
    return this.#wishes.get(name)?.copies ?? (this.#self?.hasData ? copiesOf(row, settings) : severalCopies);
  }

  #replicationOf(resource: StoredResource): ReplicationStatus {
    const { storage, driver } = this.#running!;
    return replicationOf(this.#survey, this.#copiesOf(resource), {
      self: this.#self!,
      hasFile: storage.path !== "",
      founding: this.#view!.founding,
      isCaughtUp: ({ id, hasData }) => (driver.raft.isLeader ? driver.raft.isCaughtUp(id) : hasData),
    });
  }

  // New histories

  #found(): void {
    if (this.#needsReview) this.#review();
    if (this.#running === undefined || this.#survey.history !== undefined) return;
    this.#beginHistory(this.#running);
  }

  /** Makes this replica the only voter of a new history: a first start, or a recovery. */
  #beginHistory({ storage, clock, driver }: Running): void {
    const { log } = storage;
    const { id, history } = this.#label;
    const at = this.#runtime.wallMs();
    const point = { index: log.lastIndex, term: log.termAt(log.lastIndex)!, now: lastTimeIn(storage, driver) };
    const next: History =
      history === undefined
        ? { deployment: this.#drawId(), startedAt: at, recoveries: [] }
        : recovered(history, { id: this.#drawId(), at, ...point });
    const label = { ...this.#label, history: next, voters: undefined };
    this.#halt();
    try {
      // The label comes first. Otherwise a crash could leave a second lone voter in the old history.
      storage.setLabel(JSON.stringify(label));
      if (log.lastIndex === emptyBase.index) storage.begin(firstBase(id));
      else recoverAsOnlyVoter(log, id);
      this.#start(storage, label, clock);
    } catch (error) {
      storage.close();
      throw error;
    }
  }

  #recover({ id, call, copies }: Extract<Input, { type: "recover" }>): void {
    const answer = (result: "needless" | "later"): void => void this.#outputs.push({ type: "recovered", id, result });
    if (this.#needsReview) this.#review();
    const [running, survey, view] = [this.#running, this.#survey, this.#view!];
    const grant = (): void => {
      const missing = votersOf(survey).filter(({ isPresent }) => !isPresent);
      const isLone = !view.hasContacts && survey.kin.length === 1;
      const recovery = { call, missing, copies: copies ?? (isLone ? 1 : undefined), ids: [id], isOverdue: false };
      for (const waiting of this.#recovery?.ids ?? [])
        this.#outputs.push({ type: "recovered", id: waiting, result: "later" });
      this.#recovery = recovery;
      this.#runtime.after(settleMaxMs, () =>
        this.#run(() => {
          recovery.isOverdue = true;
          this.#changed();
        }),
      );
      this.#changed();
    };
    this.#changed();
    if (this.#recovery?.call === call) return void this.#recovery.ids.push(id);
    if (running === undefined || survey.hosts[0]?.process !== view.self.process) return void answer("later");
    if (!survey.hasMajority) {
      // The survivor with the most recent log continues, so every survivor must have said how far its log goes.
      if (survey.hosts.some(({ error, position }) => error === undefined && position === undefined))
        return void answer("later");
      grant();
      return void this.#beginHistory(running);
    }
    if (!this.#isServing) return void answer("later");
    // Voters that have just ended are still announced, so only their answers show that they are in reach.
    const cancel = this.#runtime.after(settleMaxMs, () => this.#run(() => answer("later")));
    running.driver.read(() => {
      cancel();
      if (this.#highestCopies > this.#survey.kin.length && this.#highestCopies > this.#survey.voters.length) grant();
      else answer("needless");
    });
  }

  get #highestCopies(): number {
    const { byId, settings } = this.#running!.driver.state.resources;
    const all = Array.from(byId.values(), ({ row }) => copiesOf(row, settings));
    return all.reduce((most, copies) => Math.max(most, copies), all.length === 0 ? copiesOf({}, settings) : 0);
  }

  #finishRecovery(): void {
    const [recovery, survey] = [this.#recovery, this.#survey];
    if (recovery === undefined || recovery.ids.length === 0) return;
    const isDone = this.#upkeep?.isSettled === true;
    const hasSettled = isAtRest(survey) && survey.hosts.length === survey.kin.length;
    if (!recovery.isOverdue && !(isDone && hasSettled)) return;
    const copies = isDone ? this.#highestCopies : 0;
    const missingReplicas = Math.max(0, copies - survey.kin.length);
    const result = isDone ? { missing: recovery.missing, voters: votersOf(survey), copies, missingReplicas } : "later";
    for (const id of recovery.ids.splice(0)) this.#outputs.push({ type: "recovered", id, result });
  }
}

/** The files are sound, but are not this replica's to use. */
class StorageRefusal extends Error {}

/** Half of what the database could grow to, because a snapshot or a takeover may need a second copy. */
function spaceOf(storage: Storage): number {
  const { freeBytes, databaseBytes } = storage.space();
  return Math.min(Number.MAX_SAFE_INTEGER, Math.floor((freeBytes + databaseBytes) / 2));
}

/** The time of the last entry in a log, on the deployment's clock. */
function lastTimeIn({ log }: Storage, { state }: RaftDriver): number {
  for (let index = log.lastIndex; index > state.appliedIndex; index--) {
    const { data } = log.read(index - 1, 0)[0]!;
    if (data !== undefined) return Math.max(state.resources.now, decodeEntry(data).now);
  }
  return state.resources.now;
}
