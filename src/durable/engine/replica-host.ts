/**
 * Connects a replica with its peer. It announces the replica, carries Raft's messages, and joins each of the replica's
 * queues and stores as a member, so that their clients find it.
 */
import type { StorageCode } from "../../peer/api/events/storage-event.ts";
import type { ExtensionHooks } from "../../peer/api/extension.ts";
import type { Peer } from "../../peer/api/peer.ts";
import type { Input, NameTraits, Output, View, Wish } from "../deployment/channel.ts";
import { severalCopies } from "../deployment/copies.ts";
import { votersOf, votingOf } from "../deployment/replication-status.ts";
import type { RescueRequest } from "../deployment/rescue/requests.ts";
import type { ProcessStatus, Summary } from "../deployment/service.ts";
import { type HostTraits, type ReplicaState, Survey } from "../deployment/survey.ts";
import { Endpoint } from "../queue/endpoint/endpoint.ts";
import type { HostedName } from "../queue/endpoint/hosted-name.ts";
import type { ReplicaTraits } from "../queue/group/members.ts";
import { voterShortageOf } from "../queue/group/voter-shortage.ts";
import { encodeMessage, type Reply, refusal } from "../queue/protocol/messages.ts";
import type { Announcements } from "./announcements.ts";
import { ProcessStatuses } from "./process-status.ts";
import type { PortOpener, ReplicaPort } from "./replica-port.ts";
import { answerBackups } from "./rescue/backup-calls.ts";
import { Importer } from "./rescue/importer.ts";
import { Transport } from "./transport.ts";

/** What a host needs of the directory or handle for which it runs. */
export interface HostOwner {
  readonly peer: Peer;
  readonly hooks: ExtensionHooks;
  readonly announcements: Announcements;
  /** The topic of the calls between the replicas. */
  readonly topic: string;
  readonly hasFile: boolean;
  readonly openPort: PortOpener;
  traits(): HostTraits;
  circumstances(): Pick<
    View,
    "isExiting" | "isOneOfSeveral" | "predecessors" | "adoptFrom" | "startWait" | "isWindingDown"
  >;
  /** Whether a process is a former holder. It is fenced, so nobody need wait until the failure detector suspects it. */
  hasHeld?(process: string): boolean;
  /** Set while the replica gives its data to another deployment. It then takes no calls, and at last attracts none. */
  standing?(): "refusing" | "withdrawn" | undefined;
  /** The `copies` that this process asks for, if each replica has its own. Users are told when those differ. */
  wantedCopies?(): number;
  /** A process has joined or ended: see {@link ReplicaHost.statusOf}. */
  processChanged?(): void;
  /** Whether the replica must not open its files, or learn anything new. */
  isHeldBack?(): boolean;
  /** The replica's state or names have changed. */
  changed(): void;
  summaryChanged?(): void;
  /** The replica has got or lost a name, or learned of its home. */
  namesChanged?(name: string): void;
  /** Lets the replica create a name whose home is gone for good. */
  giveUpHome?(name: string): Promise<void>;
  /** Gets the outputs that concern the files. */
  take(output: Extract<Output, { type: "fenced" | "stopped" }>): void;
}

/** A queue or store that the host is a member of. */
interface Joined {
  readonly endpoint: Endpoint;
  summary: Summary | undefined;
  /** What the group and the replica were last told, in JSON. */
  traits?: string;
  clients?: string;
}

/** A leader in memory keeps its clients until a data directory has its jobs, so its rank is below that of any term. */
const memoryRank = -(2 ** 40);

/** How many seconds a replica may take to close its files. */
const stopMaxS = 10;

/** How many checks in a row a replica may leave unanswered. They come every two seconds while this process runs. */
const silentChecksMax = 5;

/** How many replicas each peer has started, which keeps their IDs apart. */
const startsByPeer = new WeakMap<Peer, number>();

/** One run of a replica. */
export class ReplicaHost {
  /** Resolves when the replica has closed its files. */
  readonly stopped: Promise<void>;
  /** The replica's queues and stores. */
  readonly names: Map<string, NameTraits> = new Map();
  /** By name, the other deployment that has it. */
  readonly homes: Map<string, string> = new Map();
  readonly #owner: HostOwner;
  readonly #port: ReplicaPort;
  readonly #transport: Transport;
  readonly #importer: Importer;
  readonly #statuses: ProcessStatuses;
  readonly #wishes = new Map<string, Wish>();
  readonly #joined = new Map<string, Joined>();
  /** By number, the requests that the replica has yet to answer. */
  readonly #requests = new Map<number, (output: Output | undefined) => void>();
  readonly #cleanUps: (() => void)[];
  readonly #announceSoon: () => void;
  #markStopped!: () => void;
  #state: ReplicaState | undefined;
  #lastRequest = 0;
  #view = "";
  #isListed = false;
  #lastLeader: string | undefined;
  #isStopping = false;
  #silentChecks = 0;

  constructor(owner: HostOwner) {
    const { peer, hooks, announcements } = owner;
    const { schedule } = hooks;
    const starts = (startsByPeer.get(peer) ?? 0) + 1;
    startsByPeer.set(peer, starts);
    const [id, epoch] = announcements.self.process.split("-") as [string, string];
    const options = {
      network: peer.network,
      idPrefix: `${id.slice(0, 10)}-${epoch}-${starts.toString(36)}-`,
      randomSeed: Number.parseInt(id.slice(-8), 36) + Number.parseInt(epoch, 36) + starts,
    };
    this.#owner = owner;
    this.stopped = new Promise((resolve) => {
      this.#markStopped = schedule.resuming(resolve);
    });
    this.#announceSoon = schedule.once(() => this.#announce());
    this.#port = owner.openPort(options, (output) => this.#take(output));
    this.#transport = new Transport(hooks, owner.topic, {
      receive: (from, bytes) => this.send({ type: "message", from, bytes }),
      maxPayloadBytesOf: (other) => announcements.others.find((host) => host.peer === other)?.maxPayloadBytes,
    });
    this.#statuses = new ProcessStatuses(peer, hooks, (process, status) => {
      this.send({ type: "process", process, status });
      owner.processChanged?.();
    });
    this.#importer = new Importer({ ...owner, survey: () => this.survey, ask: (request) => this.rescue(request) });
    this.#cleanUps = [
      () => void this.#importer.end(),
      ...(owner.hasFile ? [answerBackups(hooks, (request) => this.rescue(request))] : []),
      () => this.#statuses.end(),
      () => this.#transport.end(),
      peer.on("suspect", () => this.refresh()),
      peer.on("alive", () => this.refresh()),
      schedule.whenEnded(() => this.#finish()),
    ];
  }

  /**
   * Undefined until the replica has opened its files, or has failed to. A disk that hangs may block the replica's thread,
   * so only the host can say that it takes no part.
   */
  get state(): ReplicaState | undefined {
    if (this.#state === undefined || this.#silentChecks <= silentChecksMax) return this.#state;
    return { ...this.#state, leadership: undefined, error: "the disk is not responding", errorKind: "hanging" };
  }

  /** The deployment as this process knows it. */
  get survey(): Survey {
    const { announcements, traits } = this.#owner;
    return new Survey(announcements.all, announcements.own ?? traits());
  }

  /** Whether each name that the replica has shows in the presence lists. */
  get hasJoinedAll(): boolean {
    return this.names.keys().every((name) => this.#joined.has(name));
  }

  get hasOpenRequests(): boolean {
    return this.#requests.size > 0;
  }

  statusOf(process: string): ProcessStatus {
    return this.#statuses.statusOf(process);
  }

  /** See `HostedName.summary`. */
  summaryOf(name: string): Summary | undefined {
    return this.#port.summaryOf === undefined ? this.#joined.get(name)?.summary : this.#port.summaryOf(name);
  }

  /** See `HostedName.forward`. */
  forward(name: string, bytes: Uint8Array, from: string): Promise<Uint8Array> {
    return this.#ask((id) => ({ type: "request", id, name, from, bytes })).then((output) => {
      if (output?.type === "reply" && output.bytes !== undefined) return output.bytes;
      const reply: Reply = { ok: false, isApplied: output?.type !== "reply" || output.isInDoubt === true };
      return encodeMessage(reply);
    });
  }

  send(input: Input): void {
    // It would make the replica open its files, which only a view may allow.
    if (input.type === "relock" && this.#view === "") return;
    if (!this.#isStopping) this.#port.send(input);
  }

  /** Lets the replica look at its disk. */
  check(): void {
    // A thread may take long to start on a busy machine.
    if (this.state !== undefined && !this.#isStopping && this.#silentChecks++ === silentChecksMax) this.#announce();
    this.send({ type: "check" });
  }

  /** Passes on a change of the announcements, or of anything that the owner says. */
  refresh(): void {
    const { hooks, announcements, traits, circumstances } = this.#owner;
    if (this.#isStopping || hooks.schedule.isEnded || !announcements.isReady || this.#owner.isHeldBack?.()) return;
    const { others, self } = announcements;
    const suspects = others.flatMap(({ peer, process }) =>
      hooks.peer(peer)?.status !== "alive" || this.#owner.hasHeld?.(process) ? process : [],
    );
    const view = {
      self: { ...self, ...traits() },
      others,
      suspects,
      hasContacts: hooks.hasContacts,
      ...circumstances(),
    };
    const text = JSON.stringify([view, this.#owner.standing?.()]);
    if (text === this.#view) return;
    this.#view = text;
    this.send({ type: "view", view });
    this.#transport.keepOnly((peer) => others.some((host) => host.peer === peer));
    this.#announceSoon();
  }

  setWish(name: string, wish: Wish | undefined): void {
    if (JSON.stringify(wish) === JSON.stringify(this.#wishes.get(name))) return;
    if (wish === undefined) this.#wishes.delete(name);
    else this.#wishes.set(name, wish);
    this.send({ type: "wish", name, wish });
    this.#announceSoon();
  }

  /** See `Resources.locate`. @returns the home that the name has afterwards, if the replica leads */
  async locate(name: string, home: string | undefined, replaces: string | undefined): Promise<string | undefined> {
    const output = await this.#ask((id) => ({ type: "locate", id, name, home, replaces }));
    return output?.type === "located" ? output.home : undefined;
  }

  /** Gives up the imports of lost histories. Resolves when they ask the replica nothing more. */
  endImports(): Promise<void> {
    return this.#importer.end();
  }

  /** Asks the replica about an import or a backup. It rejects with the reason if there is no reply. */
  async rescue(request: RescueRequest): Promise<Uint8Array> {
    const output = await this.#ask((id) => ({ type: "rescue", id, request }));
    if (output?.type !== "rescued") throw new Error("its replica has stopped");
    if (output.bytes === undefined) throw new Error(output.error);
    return output.bytes;
  }

  /** Resolves when this process's own clients have ended, which may need the replica until then. */
  async whenClientsEnded(): Promise<void> {
    await Promise.all(Array.from(this.#joined.values(), ({ endpoint }) => endpoint.group.changes.until(() => false)));
  }

  /** Stops the replica at once. Calls that it has not answered go to the next one. */
  stop(): Promise<void> {
    if (this.#isStopping) return this.stopped;
    this.send({ type: "stop" });
    this.#isStopping = true;
    this.#awaitStop(stopMaxS);
    return this.stopped;
  }

  /**
   * A disk that hangs must not keep the process from ending, or the files from their next holder, which fences this one.
   * The wait counts down in steps, so that a stall of this process uses up only one.
   */
  #awaitStop(leftS: number): void {
    const { hooks } = this.#owner;
    if (leftS > 0) return void this.#cleanUps.push(hooks.schedule.after(1_000, () => this.#awaitStop(leftS - 1)));
    const path = hooks.dataDirectory?.path ?? "";
    const message = `cannot close the files in ${path}: the disk is not responding`;
    hooks.emit({ type: "storage", code: "file-unusable", path, message });
    this.#finish();
  }

  #take(output: Output): void {
    const { hooks, changed, take } = this.#owner;
    switch (output.type) {
      case "reply":
      case "rescued":
      case "recovered":
      case "located":
        this.#requests.get(output.id)?.(output);
        return void this.#requests.delete(output.id);
      case "message":
        return void this.#transport.send(output.to, output.bytes);
      case "call": {
        const joined = this.#owner.standing?.() ? undefined : this.#joined.get(output.name);
        const answering = joined?.endpoint.group.callClient(output.to, output.bytes);
        return void Promise.resolve(answering).then((bytes) => this.send({ type: "answer", id: output.id, bytes }));
      }
      case "summary":
        return void this.#summarize(output.name, output.summary);
      case "state":
        this.#state = output.state;
        return void this.#announce();
      case "resource":
        if (output.traits === undefined) this.names.delete(output.name);
        else this.names.set(output.name, output.traits);
        this.#owner.namesChanged?.(output.name);
        return void this.#announceSoon();
      case "home":
        if (output.home === undefined) this.homes.delete(output.name);
        else this.homes.set(output.name, output.home);
        this.#owner.namesChanged?.(output.name);
        return void this.#announceSoon();
      case "checked":
        if (this.#silentChecks > silentChecksMax) this.#announceSoon();
        this.#silentChecks = 0;
        return;
      case "superseded":
        return void this.#importer.start();
      case "report":
        return void hooks.emit({ ...output, type: "storage", code: output.code as StorageCode });
      case "fault":
        if (hooks.schedule.runner.brokenInvariant === undefined) throw new Error(output.message);
        return void hooks.schedule.runner.brokenInvariant(`a replica runs without errors: ${output.message}`);
      case "stopped":
        this.#finish();
        if (output.error !== undefined) take(output);
        return void changed();
      default:
        return void take(output);
    }
  }

  #summarize(name: string, summary: Summary | undefined): void {
    const joined = this.#joined.get(name);
    if (joined === undefined) return;
    joined.summary = summary;
    joined.endpoint.statusChanged();
    this.#owner.summaryChanged?.();
    // A replica in memory also hands over when its queue is closed or moves, and then follows the jobs.
    if (this.#owner.peer.isDraining || !this.#owner.hasFile) joined.endpoint.group.changes.notify();
  }

  #finish(): void {
    this.#isStopping = true;
    for (const cleanUp of this.#cleanUps.splice(0)) cleanUp();
    for (const answer of this.#requests.values()) answer(undefined);
    this.#requests.clear();
    for (const name of this.#joined.keys()) this.#leave(name);
    this.#owner.announcements.announce(undefined);
    this.#port.end();
    this.#markStopped();
  }

  /** Announces the replica, and then each of its names. */
  #announce(): void {
    const { announcements, traits, changed, circumstances, hooks } = this.#owner;
    const { state } = this;
    if (state === undefined || this.#cleanUps.length === 0 || hooks.schedule.isEnded) return;
    const announce = (): void =>
      announcements.announce({ ...state, ...traits(), isListed: this.#isListed || undefined });
    announce();
    const { survey } = this;
    const isFirst = survey.hosts[0]?.process === announcements.self.process;
    const startWait = survey.history === undefined ? circumstances().startWait : undefined;
    const shortage = voterShortageOf(votingOf(survey, severalCopies));
    // Nobody has a name that waits to be created. So the replica that knows most joins it, and says what it waits for.
    const explains = isFirst && (state.error ?? startWait ?? shortage) !== undefined;
    const names = new Map<string, Partial<ReplicaTraits> & { copies: number }>(this.names);
    for (const [name, { mayCreate, wait, copies = severalCopies }] of isFirst ? this.#wishes : []) {
      if (names.has(name)) continue;
      if (wait !== undefined) names.set(name, { copies, startWait: wait, rank: 3, term: 0 });
      else if (mayCreate && explains) names.set(name, { copies });
    }
    // A replica in memory exists for one name, and counts toward its copies from the start.
    const { hasFile, standing, wantedCopies } = this.#owner;
    if (!hasFile)
      for (const [name, { copies = severalCopies }] of this.#wishes) if (!names.has(name)) names.set(name, { copies });
    for (const name of this.#joined.keys()) if (!names.has(name)) this.#leave(name);
    const { services, isDraining = false, isRetiring } = traits();
    const isVoter = survey.isVoter(state.id);
    const isLeading = state.leadership !== undefined && standing?.() !== "withdrawn";
    // A leader that is cut off steps down before the failure detector knows why. Its clients would then send `status`
    // to a voter that they can't reach either, so they stay with it until another replica leads or explains.
    this.#lastLeader = survey.leader?.id ?? this.#lastLeader;
    const standsIn = this.#lastLeader === state.id && survey.leader === undefined && survey.hasMajority;
    const shared: Omit<ReplicaTraits, "copies"> = {
      // Clients call the lowest rank. A later leader outranks an earlier one that has not noticed its successor.
      rank: isLeading ? (hasFile ? 0 : memoryRank) - state.term : explains || standsIn ? 0 : isVoter ? 1 : 2,
      term: isLeading ? state.term : 0,
      hasFile,
      services: services.length > 0 ? services : undefined,
      isVoter: isVoter || undefined,
      isDraining,
      isRetiring,
      wantedCopies: wantedCopies?.(),
      ...(explains && { shortage, startWait, error: state.error }),
    };
    for (const [name, own] of names) {
      // A higher wish of a directory takes effect, so only a lower one is a disagreement.
      const { localCopies = own.copies } = this.#wishes.get(name) ?? {};
      this.#join(name, { ...shared, ...own, ...(localCopies < own.copies && { wantedCopies: localCopies }) });
    }
    // A leader's last entries may create names, so they are complete only once it leads, or if it never will.
    const isComplete = (survey.leader !== undefined || !survey.hasMajority) && !state.upgrade?.isListing;
    if (!this.#isListed && isComplete) {
      this.#isListed = true;
      announce();
    }
    this.#importer.changed();
    changed();
  }

  #join(name: string, traits: ReplicaTraits): void {
    const { peer, hooks } = this.#owner;
    let joined = this.#joined.get(name);
    if (joined === undefined) {
      if (hooks.isClosing) return;
      joined = { endpoint: Endpoint.acquire(peer, hooks, name), summary: undefined };
      this.#joined.set(name, joined);
      joined.endpoint.hosted = this.#hostedName(name, joined);
      joined.endpoint.hosted.membersChanged();
    }
    const text = JSON.stringify(traits);
    if (text !== joined.traits) joined.endpoint.group.announce({ replica: traits });
    joined.traits = text;
  }

  #leave(name: string): void {
    const { endpoint } = this.#joined.get(name)!;
    this.#joined.delete(name);
    this.send({ type: "clients", name, clients: undefined });
    endpoint.hosted = undefined;
    if (!this.#owner.hooks.schedule.isEnded) endpoint.group.announce({ replica: undefined });
    // An endpoint reports what goes wrong at its end as an event too, and no caller could take the error.
    endpoint.release().catch(() => {});
  }

  #hostedName(name: string, joined: Joined): HostedName {
    const { group } = joined.endpoint;
    const host = this;
    return {
      get role(): HostedName["role"] {
        return host.state?.leadership !== undefined ? "leader" : host.names.has(name) ? "follower" : "standby";
      },
      get error(): string | undefined {
        return host.state?.error;
      },
      summary: () => this.summaryOf(name),
      forward: (bytes, from) =>
        this.#owner.standing?.() ? Promise.resolve(encodeMessage(refusal)) : this.forward(name, bytes, from),
      recover: async ({ call, copies }) => {
        if (this.#wishes.get(name)?.wait !== undefined && this.survey.hasMajority) return await this.#beginAgain(name);
        // New machines of a lost service learn only after their first start that the name had a home.
        if (this.survey.history === undefined) await this.#owner.giveUpHome?.(name);
        const output = await this.#ask((id) => ({ type: "recover", id, call, copies, name }));
        if (output?.type !== "recovered" || output.result === "later") return refusal;
        return output.result === "needless" ? { ok: true } : { ok: true, result: output.result };
      },
      doubt: () => this.send({ type: "doubt" }),
      membersChanged: () => {
        if (!group.isReady) return;
        const all = group.members
          .filter(({ worker, listens }) => worker !== undefined || listens)
          .map(({ name, id, address, maxPayloadBytes, listens, worker }) => ({
            name,
            id,
            address,
            maxPayloadBytes,
            listens,
            worker,
          }));
        const clients = { self: group.self, all, maxPayloadBytes: group.maxPayloadBytes };
        const text = JSON.stringify(clients);
        if (text !== joined.clients) this.send({ type: "clients", name, clients });
        joined.clients = text;
      },
    };
  }

  /** Ends the wait for a name of another deployment with an empty queue or store in this one. */
  async #beginAgain(name: string): Promise<Reply<"recover">> {
    const { survey } = this;
    const copies = Math.min(severalCopies, survey.voters.length);
    await this.#owner.giveUpHome?.(name);
    if (this.homes.has(name)) return refusal;
    return { ok: true, result: { missing: [], voters: votersOf(survey), copies, missingReplicas: 0 } };
  }

  /** @returns undefined if the replica stops first */
  #ask(inputFor: (id: number) => Input): Promise<Output | undefined> {
    if (this.#isStopping) return Promise.resolve({ type: "reply", id: 0, bytes: undefined });
    const { schedule } = this.#owner.hooks;
    return new Promise((resolve) => {
      this.#requests.set(++this.#lastRequest, schedule.resuming(resolve));
      this.send(inputFor(this.#lastRequest));
    });
  }
}
