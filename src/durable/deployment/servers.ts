/** The servers of one replica: one for each name, which ends when the replica's role changes. */
import type { Input, Output, Runtime } from "./channel.ts";
import type { DeploymentClock } from "./clock.ts";
import type { RaftDriver } from "./raft-driver.ts";
import type { StoredResource } from "./resources.ts";
import type { Client, ProcessStatus, Server, ServerContext, Summary } from "./service.ts";
import type { ReplicationStatus } from "./status.ts";

/** A summary is posted at most this often, because a hundred busy queues would otherwise keep the thread busy with them. */
const summaryPauseMs = 250;

type Clients = NonNullable<Extract<Input, { type: "clients" }>["clients"]>;

/** What the servers need of their replica. */
export interface ServerParts {
  readonly runtime: Runtime;
  readonly path: () => string;
  /** Undefined while the replica takes no part. */
  running(): { readonly driver: RaftDriver; readonly clock: DeploymentClock } | undefined;
  /** Whether the replica leads a history that no running replica contests. */
  isServing(): boolean;
  isWindingDown(): boolean;
  copiesOf(resource: StoredResource): number;
  missingCopiesOf(resource: StoredResource): number;
  replicationOf(resource: StoredResource): ReplicationStatus;
  /** A change of the resource has been applied. */
  applied(resource: StoredResource): void;
  /** Runs code that a timer has started. */
  run(code: () => void): void;
  emit(output: Output): void;
}

/** The process of a client, whose name begins with its peer's ID and epoch. */
function processOf(client: string): string {
  return client.split("-", 2).join("-");
}

/** One server, with all that must end with it. */
interface Running {
  readonly resource: StoredResource;
  readonly server: Server;
  readonly isLeader: boolean;
  /** The requests that it has yet to answer. */
  readonly requests: Set<number>;
  end(): void;
}

/** Routes requests to the servers, and gives each its context. */
export class Servers {
  readonly #parts: ServerParts;
  readonly #clients = new Map<string, Clients>();
  readonly #running = new Map<string, Running>();
  /** By process. One that is not listed is `silent`. */
  readonly #statuses = new Map<string, ProcessStatus>();
  readonly #calls = new Map<number, (reply: Uint8Array | undefined) => void>();
  /** The names whose summary may have changed since it was posted. */
  readonly #unsummarized = new Set<string>();
  /** The names whose server is new. The host has no summary of it yet, so its first one does not wait for the pause. */
  readonly #newlyServed = new Set<string>();
  #soon: (() => void)[] = [];
  #lastCall = 0;
  #isPausingSummaries = false;
  #hasChanged = false;

  constructor(parts: ServerParts) {
    this.#parts = parts;
  }

  setClients(name: string, clients: Clients | undefined): void {
    if (clients === undefined) this.#clients.delete(name);
    else this.#clients.set(name, clients);
    const before = this.#running.get(name);
    this.review(name);
    if (before !== undefined && before === this.#running.get(name)) before.server.changed();
  }

  setStatus(process: string, status: ProcessStatus): void {
    if (status === "silent") this.#statuses.delete(process);
    else this.#statuses.set(process, status);
    this.changed();
  }

  /** Something in the context of all servers has changed. They are told in the next {@link step}. */
  changed(): void {
    this.#hasChanged = true;
  }

  /** Starts or ends the server of a name. A leader's runs from the start, because its jobs become due without a request. */
  review(name: string): void {
    const resource = this.#parts.running()?.driver.state.resources.byName.get(name);
    const known = this.#running.get(name);
    const isCurrent =
      known !== undefined &&
      this.#clients.has(name) &&
      known.isLeader === (resource !== undefined && this.#parts.isServing()) &&
      (resource === undefined ? known.resource.id < 0 : known.resource === resource);
    if (isCurrent) return;
    known?.end();
    if (resource !== undefined && this.#parts.isServing()) this.#start(name);
    this.#unsummarized.add(name);
    this.#newlyServed.add(name);
  }

  /** Ends all servers, and starts those of the replica's present role. */
  restart(): void {
    for (const { end } of [...this.#running.values()]) end();
    for (const name of this.#clients.keys()) this.review(name);
  }

  respond({ id, name, from, bytes }: Extract<Input, { type: "request" }>): void {
    const { emit } = this.#parts;
    const running = this.#running.get(name) ?? this.#start(name);
    if (running === undefined) return void emit({ type: "reply", id, bytes: undefined });
    running.requests.add(id);
    running.server.respond(bytes, from, (reply) => {
      if (running.requests.delete(id)) emit({ type: "reply", id, bytes: reply });
    });
  }

  takeAnswer(id: number, bytes: Uint8Array | undefined): void {
    const done = this.#calls.get(id);
    this.#calls.delete(id);
    done?.(bytes);
  }

  /** Undefined unless the host has joined the name. */
  summaryOf(name: string): Summary | undefined {
    return (this.#running.get(name) ?? this.#start(name))?.server.summary();
  }

  /** What the servers' workers would still have to report, if the replicas stopped now. */
  get awaited(): "results" | "jobs" | undefined {
    const all = Array.from(this.#running.values(), ({ server }) => server.summary());
    if (all.some(({ awaitsResults, servesAwaitedJobs }) => awaitsResults || servesAwaitedJobs)) return "results";
    return all.some(({ hasRunningJobs }) => hasRunningJobs) ? "jobs" : undefined;
  }

  /** Only a leader's servers learn of changes, so a follower's summaries must be asked for. */
  refreshSummaries(): void {
    for (const name of this.#clients.keys()) this.#unsummarized.add(name);
  }

  /** Runs the code that waits for `soon`. @returns whether there was any */
  step(): boolean {
    const [soon, hasChanged] = [this.#soon, this.#hasChanged];
    if (soon.length === 0 && !hasChanged) return false;
    this.#soon = [];
    this.#hasChanged = false;
    if (hasChanged) {
      for (const { server } of this.#running.values()) server.changed();
      this.refreshSummaries();
    }
    for (const code of soon) code();
    return true;
  }

  /** @param isUrgent - whether a drain depends on them */
  postSummaries(isUrgent: boolean): void {
    const due = this.#isPausingSummaries && !isUrgent ? this.#newlyServed : this.#unsummarized;
    if (due.size === 0) return;
    const { emit, runtime, run } = this.#parts;
    for (const name of [...due]) emit({ type: "summary", name, summary: this.summaryOf(name) });
    due.clear();
    this.#newlyServed.clear();
    if (this.#isPausingSummaries) return;
    this.#isPausingSummaries = true;
    runtime.after(summaryPauseMs, () =>
      run(() => {
        this.#isPausingSummaries = false;
      }),
    );
  }

  #start(name: string): Running | undefined {
    const parts = this.#parts;
    const { driver, clock } = parts.running() ?? {};
    if (driver === undefined || clock === undefined || !this.#clients.has(name)) return undefined;
    const { state } = driver;
    const stored = state.resources.byName.get(name);
    const resource = stored ?? state.resources.placeholder(name);
    const isLeader = stored !== undefined && parts.isServing();
    const timers = new Set<() => void>();
    const requests = new Set<number>();
    let isEnded = false;
    const unlessEnded =
      <Value = void>(code: (value: Value) => void) =>
      (value: Value): void => {
        if (!isEnded) code(value);
      };
    const clients = (): Clients => this.#clients.get(name)!;
    const context: ServerContext = {
      resource,
      isLeader,
      term: driver.raft.term,
      mayClockStep: parts.runtime.hasOneClock !== true,
      get self(): string {
        return clients().self;
      },
      get now(): number {
        return Math.max(clock.now, state.resources.now);
      },
      get wallMs(): number {
        return parts.runtime.wallMs();
      },
      get monotonicMs(): number {
        return parts.runtime.monotonicMs();
      },
      get clients(): readonly Client[] {
        return clients().all;
      },
      get maxPayloadBytes(): number {
        return clients().maxPayloadBytes;
      },
      get missingCopies(): number {
        return parts.missingCopiesOf(resource);
      },
      get isWindingDown(): boolean {
        return parts.isWindingDown();
      },
      replication: () => parts.replicationOf(resource),
      statusOf: (client) => this.#statuses.get(processOf(client)) ?? "silent",
      propose: (proposal, done) =>
        driver.propose(resource.id, proposal, (outcome) => {
          parts.applied(resource);
          for (const [participant, its] of state.takeParticipations()) {
            parts.applied(participant);
            this.#running.get(participant.name)?.server.participated?.(its);
          }
          if (!isEnded) done(outcome);
        }),
      whenCopied(done, participants = []) {
        const all = [resource, ...participants.flatMap((other) => state.resources.byName.get(other) ?? [])];
        driver.whenCopied(() => Math.max(...all.map(parts.copiesOf)), unlessEnded(done));
      },
      whyClosed: (name) => this.#running.get(name)?.server.whyClosed?.(),
      copiesOf(name) {
        const other = state.resources.byName.get(name);
        if (other === undefined) return state.resources.homes.has(name) ? "elsewhere" : undefined;
        return { copies: parts.copiesOf(other), missingCopies: parts.missingCopiesOf(other) };
      },
      read: (done) => driver.read(unlessEnded(done)),
      call: (to, bytes, done) => {
        this.#calls.set(++this.#lastCall, unlessEnded(done));
        parts.emit({ type: "call", id: this.#lastCall, name, to, bytes });
      },
      soon: (code) => void this.#soon.push(unlessEnded(code)),
      after(delayMs, code) {
        const cancelTimer = parts.runtime.after(delayMs, () => timers.delete(cancel) && parts.run(code));
        const cancel = (): void => {
          if (timers.delete(cancel)) cancelTimer();
        };
        timers.add(cancel);
        return cancel;
      },
      report: (code, message) => parts.emit({ type: "report", code, path: parts.path(), message }),
      summaryChanged: () => void this.#unsummarized.add(name),
    };
    const [service, machine] = state.serviceOf(name);
    const server = service.createServer(machine, context);
    const end = (): void => {
      isEnded = true;
      this.#running.delete(name);
      for (const cancel of timers) cancel();
      for (const id of requests) parts.emit({ type: "reply", id, bytes: undefined, isInDoubt: isLeader });
      requests.clear();
      server.end();
    };
    const running = { resource, server, isLeader, requests, end };
    this.#running.set(name, running);
    return running;
  }
}
