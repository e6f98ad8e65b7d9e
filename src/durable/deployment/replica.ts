/**
 * One replica of a deployment. It decides to which history its files belong, runs Raft and the servers on them, and tells
 * its host what to announce.
 *
 * Specification: docs/internals/protocol/deployments.md.
 */
import { seededRandom } from "../../protocol/core/random.ts";
import type { ReplicaId } from "../raft/types.ts";
import { isDamage, mustHold } from "../storage/damage.ts";
import type { Volume } from "../storage/types.ts";
import type { Input, Output, ReplicaOptions, Runtime, View, Wish } from "./channel.ts";
import { copiesOf, severalCopies } from "./copies.ts";
import { machineVersion } from "./entry.ts";
import { isSameHistory } from "./history.ts";
import { isAtRest } from "./placement.ts";
import { Recoveries } from "./recoveries.ts";
import { ReplicaFiles, type Running } from "./replica-files.ts";
import { missingCopiesOf, replicationOf } from "./replication-status.ts";
import { Backups } from "./rescue/backups.ts";
import { LostHistories } from "./rescue/lost-history.ts";
import type { StoredResource } from "./resources.ts";
import { Servers } from "./servers.ts";
import type { Service, Summary } from "./service.ts";
import type { ReplicationStatus } from "./status.ts";
import { type Host, type ReplicaState, Survey, stays } from "./survey.ts";
import { isInUse, Upkeep } from "./upkeep.ts";

/** The announced space changes only by more than this share, so that a busy disk causes no gossip. */
const spaceTolerance = 1 / 16;

/** How long a replica in memory keeps its copy outside the group. Raft's messages may overtake the news that it was added. */
const leftOutMs = 2_000;

/** The replica. It is driven only by {@link handle}, and by its timers and its disk. */
export class Replica {
  readonly #runtime: Runtime;
  readonly #files: ReplicaFiles;
  readonly #servers: Servers;
  readonly #recoveries: Recoveries;
  readonly #volume: Volume;
  readonly #lostHistories: LostHistories;
  readonly #backups: Backups;
  readonly #wishes = new Map<string, Wish>();
  #view: View | undefined;
  /** Set while this replica leads, and takes part. */
  #upkeep: Upkeep | undefined;
  /** What this replica says about itself, and the deployment with it, as of the last review. */
  #state: ReplicaState | undefined;
  #survey: Survey = new Survey([], { services: [] });
  /** Whether this replica's history wins, and no earlier process with its ID is known to run. */
  #takesPart = false;
  /** Set while {@link #hasNeedlessCopy} holds. */
  #cancelDrop: (() => void) | undefined;
  #spaceBytes: number | undefined;
  #twins: readonly string[] = [];
  #damagedFiles: readonly string[] = [];
  /** The applied index at which a follower's summaries were last refreshed. */
  #summarizedIndex = 0;
  /** The sync that was under way at the last check. */
  #checkedSync: number | undefined;
  /** What the host has been told: the state in JSON, the `copies` of each name, and the homes of other names. */
  #announced = "";
  readonly #names = new Map<string, number>();
  readonly #homes = new Map<string, string>();
  #outputs: Output[] = [];
  #needsReview = false;
  #isStepping = false;
  #isStopped = false;

  constructor(volume: Volume, services: readonly Service[], runtime: Runtime, options: ReplicaOptions) {
    const shared = { runtime, run: this.#run, emit: this.#emit, changed: this.#changed };
    const files = new ReplicaFiles({
      ...shared,
      volume,
      services,
      options,
      random: seededRandom(options.randomSeed),
      view: () => this.#view!,
      peerOf: (id) => this.#survey.hostOf(id)?.peer,
      flush: () => this.#flush(),
      reconfigured: () => this.#servers.changed(),
      restarted: () => this.#endTerm(),
    });
    this.#runtime = runtime;
    this.#files = files;
    this.#volume = volume;
    this.#lostHistories = new LostHistories(volume, services, runtime, {
      leading: () => (this.#upkeep === undefined ? undefined : files.running),
      imported: (name) => this.#run(() => this.#upkeep?.change({ type: "imported", name })),
    });
    this.#backups = new Backups(files, runtime);
    this.#servers = new Servers({
      ...shared,
      path: () => files.running?.storage.path ?? "",
      running: () => files.running,
      isServing: () => this.#upkeep !== undefined,
      isWindingDown: () =>
        this.#view?.isWindingDown ?? this.#survey.healthyVoters.every(({ isDraining }) => isDraining),
      copiesOf: (resource) => this.#copiesOf(resource),
      missingCopiesOf: (resource) => missingCopiesOf(this.#survey, this.#copiesOf(resource)),
      replicationOf: (resource) => this.#replicationOf(resource),
      applied: ({ name }) => isInUse(this.#wishes.get(name)) || this.#upkeep?.touch(name),
    });
    this.#recoveries = new Recoveries({
      ...shared,
      files,
      survey: () => this.#survey,
      view: () => this.#view!,
      upkeep: () => this.#upkeep,
    });
  }

  /** Takes inputs that have arrived together. Their changes share an entry and a sync. */
  handle(inputs: readonly Input[]): void {
    this.#run(() => {
      this.#files.running?.clock.checkMachine();
      for (const input of inputs) if (!this.#isStopped) this.#guarded(() => this.#take(input));
    });
  }

  /** What the `summary` outputs will say next. Only a host on the same thread can ask. */
  summaryOf(name: string): Summary | undefined {
    try {
      return this.#servers.summaryOf(name);
    } catch {
      // The files may be fenced or damaged. That must not hit the host, and the replica finds it when it next reads them.
      return undefined;
    }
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

  readonly #emit = (output: Output): void => void this.#outputs.push(output);

  readonly #changed = (): void => {
    this.#needsReview = true;
  };

  #guarded<Value>(code: () => Value): Value | undefined {
    try {
      return code();
    } catch (error) {
      const { history, voters } = this.#survey;
      if (isDamage(error)) this.#files.replaceDamaged(error as Error, { history, voters });
      else this.#files.fail(error);
      return undefined;
    }
  }

  /** @returns whether more may be left to do */
  #step(): boolean {
    const { running } = this.#files;
    if (running?.clock.hasStepped) {
      running.clock.hasStepped = false;
      // Only messages confirm a step, or pass it on, and an idle deployment sends none.
      running.driver.raft.heartbeat();
      this.#files.storeSkew();
      this.#servers.changed();
    }
    if (this.#reviewIfDue() || this.#servers.step()) return true;
    if (this.#takesPart && (this.#upkeep?.step() || running?.driver.step())) return true;
    const isLeaving = this.#survey.isMajorityLeaving;
    this.#servers.postSummaries(isLeaving || this.#view?.isExiting === true);
    if (isLeaving && this.#upkeep && this.#servers.awaited !== this.#state?.leadership?.awaits) this.#changed();
    return this.#needsReview;
  }

  #flush(): void {
    if (this.#outputs.length === 0) return;
    const outputs = this.#outputs;
    this.#outputs = [];
    this.#runtime.post(outputs);
  }

  #take(input: Input): void {
    const files = this.#files;
    // A view that has come in the same batch may decide what the input does.
    if (input.type !== "view" && input.type !== "wish") while (this.#reviewIfDue());
    switch (input.type) {
      case "request":
        return void this.#servers.respond(input);
      case "answer":
        return void this.#servers.takeAnswer(input.id, input.bytes);
      case "message":
        if (this.#takesPart) files.running?.links.receive(input.from, input.bytes);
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
        return void files.running?.driver.raft.doubt();
      case "check":
        this.#answerCheck();
        return void (files.running && this.#check(files.running));
      case "bootstrap":
        if (files.running !== undefined && this.#survey.history === undefined) files.beginHistory();
        return;
      case "recover":
        return void this.#recoveries.take(input);
      case "locate": {
        const answer = (home?: string): void => this.#emit({ type: "located", id: input.id, home });
        if (this.#upkeep === undefined) answer();
        else this.#upkeep.locate(input, files.label.history!.deployment, answer);
        return;
      }
      case "giveWay":
        return void this.#upkeep?.change(input);
      case "rescue":
        return void this.#rescue(input);
      case "relock":
        return void files.relock(input.lockFile);
      case "stop":
        this.#lostHistories.end();
        this.#backups.end();
        this.#cancelDrop?.();
        this.#isStopped = true;
        files.close(() => {
          this.#emit({ type: "stopped" });
          this.#flush();
        });
    }
  }

  #takeView(view: View): void {
    const before = this.#view;
    this.#view = view;
    this.#changed();
    this.#servers.changed();
    if (before === undefined || view.adoptFrom !== before.adoptFrom) this.#files.open();
  }

  #endTerm(): void {
    this.#upkeep?.end();
    this.#upkeep = undefined;
    this.#takesPart &&= this.#files.running !== undefined;
    this.#servers.restart();
    this.#changed();
  }

  #answerCheck(): void {
    const sync = this.#files.running?.driver.pendingSync;
    if (sync === undefined || sync !== this.#checkedSync) this.#emit({ type: "checked" });
    this.#checkedSync = sync;
  }

  #check(running: Running): void {
    mustHold(running.storage);
    this.#listDamagedFiles();
    const bytes = spaceOf(running);
    if (Math.abs(bytes - (this.#spaceBytes ?? 0)) > spaceTolerance * (this.#spaceBytes ?? 0)) {
      this.#spaceBytes = bytes;
      this.#changed();
    }
    this.#files.storeSkew();
    const { appliedIndex } = running.driver.state;
    if (this.#upkeep === undefined && this.#summarizedIndex !== appliedIndex) this.#servers.refreshSummaries();
    this.#summarizedIndex = appliedIndex;
  }

  #rescue({ id, request }: Extract<Input, { type: "rescue" }>): void {
    const replying = "backup" in request ? this.#backups.respond(request) : this.#lostHistories.respond(request);
    replying.then(
      (bytes) => this.#run(() => this.#emit({ type: "rescued", id, bytes })),
      (error: Error) => this.#run(() => this.#emit({ type: "rescued", id, error: error.message })),
    );
  }

  /** A folder is listed until an operator moves or deletes it. */
  #listDamagedFiles(): void {
    const paths = this.#volume.asides().flatMap(({ path, reason }) => (reason === "damaged" ? path : []));
    if (paths.join() !== this.#damagedFiles.join()) this.#changed();
    this.#damagedFiles = paths;
  }

  /** Brings everything into line with the announcements, and with this replica's role. @returns whether that was due */
  #reviewIfDue(): boolean {
    const view = this.#view;
    if (!this.#needsReview) return false;
    this.#needsReview = false;
    if (view === undefined) return false;
    const { running } = this.#files;
    this.#resurvey(view);
    if (running !== undefined) this.#followHistory(view);
    if (running !== this.#files.running) return true;
    if (running !== undefined) this.#steer(running, view);
    this.#files.storeSkew();
    this.#watchNeedlessCopy();
    const isServing = this.#takesPart && running?.driver.isLeading === true;
    if (isServing !== (this.#upkeep !== undefined)) {
      this.#endTerm();
      if (!isServing) return true;
      const parts = { runtime: this.#runtime, wishes: this.#wishes, run: this.#run, changed: this.#changed };
      this.#upkeep = new Upkeep({ ...running!, ...parts });
      this.#resurvey(view);
      this.#servers.restart();
      if (this.#lostHistories.folders.length > 0) this.#emit({ type: "superseded" });
    }
    if (this.#upkeep !== undefined) this.#recoveries.instruct(this.#upkeep);
    this.#upkeep?.review(this.#survey, view);
    this.#announce();
    this.#recoveries.review();
    return true;
  }

  #resurvey(view: View): void {
    const surveyWith = (state: ReplicaState): Survey => {
      const self = { ...state, ...view.self };
      this.#state = state;
      return new Survey([self, ...view.others], self);
    };
    const before = this.#survey;
    const state = this.#describe(view);
    this.#survey = surveyWith(state);
    const log = this.#files.running?.storage.log;
    if (log !== undefined && (this.#survey.leader === undefined || !this.#survey.hasMajority))
      this.#survey = surveyWith({ ...state, position: [log.termAt(log.lastIndex)!, log.lastIndex] });
    const { healthyVoters, voters } = this.#survey;
    if (before.healthyVoters.length !== healthyVoters.length || before.voters.length !== voters.length)
      this.#servers.changed();
  }

  #describe({ self, others }: View): ReplicaState {
    const { label, running, openedAt, error } = this.#files;
    const { id, history } = label;
    // While the files are closed, the last description still says what they have.
    const before = this.#state?.id === id ? this.#state : undefined;
    const hasData = running === undefined ? before?.hasData === true : running.storage.log.lastIndex > 0;
    const addressOf = (voter: ReplicaId): string =>
      (voter === id ? self : others.findLast((host) => host.id === voter))?.address ??
      running!.driver.state.resources.settings.voters[voter]?.address ??
      this.#survey.voters.find((known) => known.id === voter)?.address ??
      "";
    // An election needs a majority of the latest voters in the log, even if their change has never been committed.
    const { members } = (running?.driver.raft.leader === undefined ? running?.driver.raft : running.driver) ?? {};
    const stored = members?.voters.map((voter) => ({ id: voter, address: addressOf(voter) }));
    const upkeep = this.#upkeep;
    const diverged = [...(running?.driver.lost ?? [])].flatMap(([member, why]) => (why === "diverged" ? member : []));
    if (running !== undefined && before?.openedAt !== openedAt) this.#listDamagedFiles();
    // The files may have failed because the disk was full, and work again because it no longer is.
    this.#spaceBytes = running && (this.#spaceBytes ?? spaceOf(running));
    return {
      id,
      version: machineVersion,
      openedAt,
      history,
      hasData,
      term: running?.driver.raft.term ?? 0,
      voters:
        (running?.driver.raft.leader === undefined || !hasData ? label.voters : undefined) ??
        (hasData ? (stored ?? before?.voters) : undefined) ??
        [],
      leadership: upkeep && {
        learners: running!.driver.members.learners,
        votersMax: upkeep.votersMax,
        hasShrunk: upkeep.hasShrunk,
        leaving: others.flatMap((one) =>
          (one.isDraining || one.isOffering) && !this.#survey.isVoter(one.id) ? one.id : [],
        ),
        lost: [...running!.driver.lost.keys()],
        diverged: diverged.length > 0 ? diverged : undefined,
        awaits: this.#survey.isMajorityLeaving ? this.#servers.awaited : undefined,
      },
      spaceBytes: this.#spaceBytes ?? 0,
      error,
      errorKind: this.#files.errorKind,
      twins: this.#twins.length > 0 ? this.#twins : undefined,
      damagedFiles: this.#damagedFiles.length > 0 ? this.#damagedFiles.slice(-4) : undefined,
    };
  }

  /** Joins the history that wins, and gives up files that can't be part of it. */
  #followHistory(view: View): void {
    const files = this.#files;
    const { history, leader, leadership, voters } = this.#survey;
    const { id, history: own } = files.label;
    const { hasData } = this.#state!;
    if (history === undefined) return;
    if (!isSameHistory(own, history)) {
      if (!hasData) files.join(history, voters);
      else if (leader !== undefined) files.setAside("superseded", { history, voters }, { winner: history });
      return;
    }
    if (leadership?.diverged?.includes(id))
      return void files.setAside("superseded", { history, voters }, { winner: history, hasDiverged: true });
    const twin = view.others.find((host) => host.id === id && host.twins?.includes(view.self.process));
    if (twin !== undefined || leadership?.lost.includes(id)) {
      const path = files.setAside("outdated", { history, voters });
      const cause = twin
        ? `is a copy of the one at ${twin.address}`
        : "does not have what it has confirmed, as after the restore of an old disk";
      const message = `this data directory ${cause}. Its files were set aside as ${path}, and the other voters fill it again`;
      this.#emit({ type: "report", code: "file-set-aside", path, message });
      return;
    }
    const isLeftOut = !hasData || files.running!.driver.isDormant;
    const remembered = isLeftOut ? voters : undefined;
    if (leader === undefined || JSON.stringify(remembered) === JSON.stringify(files.label.voters)) return;
    files.relabel({ voters: remembered });
    this.#changed();
  }

  /** Tells Raft what the announcements say. */
  #steer({ storage, driver, links, clock }: Running, view: View): void {
    const survey = this.#survey;
    const { raft } = driver;
    const { label, openedAt: ownOpenedAt } = this.#files;
    const { id, history } = label;
    // Two processes with one ID are a stalled holder and its successor, or a directory and its copy. Only the earlier one
    // can tell, by checking its files. The later one stays silent until then, unless the earlier one seems to stall.
    const namesakes = view.others.filter((host) => host.id === id);
    const isEarlier = ({ openedAt, process }: Host): boolean =>
      (openedAt - ownOpenedAt || (process < view.self.process ? -1 : 1)) < 0;
    if (namesakes.length > 0) mustHold(storage);
    const twins = namesakes.filter((host) => !isEarlier(host)).map(({ process }) => process);
    if (twins.join() !== this.#twins.join()) this.#changed();
    this.#twins = twins;
    const isSilent = namesakes.some((host) => isEarlier(host) && !view.suspects.includes(host.process));
    this.#takesPart = isSameHistory(history, survey.history) && !isSilent;
    const { leader, leadership } = survey;
    const wasDormant = driver.isDormant;
    driver.isDormant =
      leader !== undefined && leader.term >= raft.term && !survey.isVoter(id) && !leadership!.learners.includes(id);
    if (driver.isDormant !== wasDormant) this.#changed();
    for (const member of [...raft.members.voters, ...raft.members.learners, raft.leader ?? id])
      raft.setAlive(member, survey.isHealthy(member));
    const leading = raft.leader === undefined || raft.isLeader ? undefined : survey.hostOf(raft.leader);
    // A leader that has restarted, or stalls, may get no call that would reveal it. Its delayed jobs must still start.
    if (leading !== undefined && (view.suspects.includes(leading.process) || leading.leadership === undefined))
      raft.doubt();
    // A replica that waits for its first snapshot knows no members, but its leader already sets its clock.
    const members = [...raft.members.voters, ...raft.members.learners];
    clock.isAlone = members.length === 0 ? history === undefined : members.every((member) => member === id);
    links.review();
  }

  /**
   * Whether this is a replica in memory whose group has settled without it. Its copy gets no more entries. If it were cut
   * off with another standby, they would recover from that copy, and so run finished jobs again and undo later changes.
   */
  get #hasNeedlessCopy(): boolean {
    const survey = this.#survey;
    const isLeftOut = this.#takesPart && this.#files.running?.driver.isDormant === true && this.#state!.hasData;
    if (!isLeftOut || !this.#view!.self.isInMemory || this.#view!.self.isDraining) return false;
    return survey.hasMajority && isAtRest(survey) && survey.healthyVoters.every(stays);
  }

  #watchNeedlessCopy(): void {
    if (!this.#hasNeedlessCopy) {
      this.#cancelDrop?.();
      this.#cancelDrop = undefined;
      return;
    }
    this.#cancelDrop ??= this.#runtime.after(leftOutMs, () =>
      this.#run(() => {
        this.#cancelDrop = undefined;
        const { history, voters } = this.#survey;
        if (this.#hasNeedlessCopy) this.#files.setAside("removed", { history: history!, voters });
      }),
    );
  }

  #announce(): void {
    const { running, isBusy, error } = this.#files;
    if (isBusy && error === undefined) return;
    // A replica that the leader has left out gets no more entries, so its names may have been deleted since.
    const isCurrent = running !== undefined && !running.driver.isDormant && this.#takesPart;
    const resources = isCurrent ? running.driver.state.resources.byName : undefined;
    const tell = (name: string, copies: number | undefined): void => {
      if (copies === undefined) this.#names.delete(name);
      else this.#names.set(name, copies);
      const traits = copies === undefined ? undefined : { copies, createdAt: resources!.get(name)!.row.createdAt };
      this.#emit({ type: "resource", name, traits });
      if (this.#upkeep !== undefined && resources?.get(name)?.row.importInto !== undefined)
        this.#emit({ type: "superseded" });
      this.#servers.review(name);
    };
    for (const name of this.#names.keys()) if (!resources?.has(name)) tell(name, undefined);
    for (const [name, resource] of resources ?? []) {
      const copies = this.#copiesOf(resource);
      if (this.#names.get(name) !== copies) tell(name, copies);
    }
    const homes = isCurrent ? running.driver.state.resources.homes : undefined;
    for (const name of new Set([...this.#homes.keys(), ...(homes?.keys() ?? [])])) {
      const home = homes?.get(name)?.home;
      if (home !== this.#homes.get(name)) this.#emit({ type: "home", name, home });
      if (home === undefined) this.#homes.delete(name);
      else this.#homes.set(name, home);
    }
    const text = JSON.stringify(this.#state);
    if (text !== this.#announced) this.#emit({ type: "state", state: this.#state! });
    this.#announced = text;
  }

  #copiesOf({ id, row, name }: StoredResource): number {
    const { settings } = this.#files.running!.driver.state.resources;
    if (id >= 0) return copiesOf(row, settings);
    return this.#wishes.get(name)?.copies ?? (this.#state?.hasData ? copiesOf(row, settings) : severalCopies);
  }

  #replicationOf(resource: StoredResource): ReplicationStatus {
    const { storage, driver } = this.#files.running!;
    const { self, startWait } = this.#view!;
    return replicationOf(this.#survey, this.#copiesOf(resource), {
      self: { ...this.#state!, ...self },
      hasFile: storage.path !== "",
      founding: this.#wishes.get(resource.name)?.wait ?? startWait,
      isCaughtUp: ({ id, hasData }) =>
        driver.raft.isLeader && id !== driver.raft.id ? driver.raft.isCaughtUp(id) : hasData,
    });
  }
}

/** Half of what the database could grow to, because a snapshot or a takeover may need a second copy. */
function spaceOf({ storage }: Running): number {
  const { freeBytes, databaseBytes } = storage.space();
  return Math.min(Number.MAX_SAFE_INTEGER, Math.floor((freeBytes + databaseBytes) / 2));
}
