/**
 * What a deployment asks of the kinds of data that it stores, and what it offers them. A kind, such as queues, has two
 * halves. Its {@link StateMachine} runs on every replica, and is deterministic. Its {@link Server} answers requests, and
 * has all that may be lost when the leader changes: timers, leases and sessions with workers.
 */
import type { Sql } from "../storage/types.ts";
import type { Rescuer } from "./rescue/rescuer.ts";
import type { ReplicationStatus } from "./status.ts";

/** A queue or a store, as the deployment knows it. All of this is replicated state. */
export interface Resource {
  /** The key of its rows. It is never used again. */
  readonly id: number;
  readonly name: string;
  /** The limits that running processes ask for, by their names among the options. */
  readonly limits: { readonly maxJobs?: number | undefined; readonly maxBytes?: number | undefined };
  /** About how much of the database its rows take. */
  readonly diskBytes: number;
  /** How far {@link diskBytes} may grow: a part of the space that the other resources leave. */
  readonly capacityBytes: number;
  /** The share of the deployment's space that all resources use together, from 0 to 1. */
  readonly sharedUsage: number;
  /** Adds to {@link diskBytes}. Only a state machine may call it, while it applies an entry. */
  grow(bytes: number): void;
}

/** The last commands of one client session, by which a resend gets the first result (dissertation, section 6.3). */
export interface Session {
  /** All commands up to this number have run, or have been given up. */
  readonly last: number;
  readonly results: string;
}

/** A resource that takes part in the change of another, so that both take effect in one entry or not at all. */
export interface Participant<Change = unknown, Outcome = unknown, Refusal = unknown> {
  /** See {@link StateMachine.refusalOf}. */
  refusalOf(change: Change): Refusal | undefined;
  /** The resource's server gets the outcome too. */
  apply(change: Change): Outcome;
}

/** All that a state machine may read besides its own rows. It is the same on every replica. */
export interface EntryContext {
  readonly index: number;
  readonly term: number;
  /** The deployment's clock, in milliseconds. It never goes back, and is close to the time since 1970. */
  readonly now: number;
  /** The clock of the leader's machine, which may jump. */
  readonly wallMs: number;
  /** A number from 0 up to 1. */
  random(): number;
  sessionOf(client: string): Session | undefined;
  /** A session is kept for at least {@link sessionMaxMs} after its last change. */
  setSession(client: string, session: Session): void;
  /**
   * Runs a command so that an error in it fails it alone. If `run` throws, the deployment rolls the database back, and
   * applies its entries again. This call then returns `onFault`, without running the command. So never catch what it
   * throws.
   */
  attempt<Value>(run: () => Value, onFault: (message: string) => Value): Value;
  /** Undefined unless the deployment has a resource of this name, and its kind can take part. */
  participantOf?(name: string): Participant | undefined;
}

/** How long a deployment remembers a session that is not used. */
export const sessionMaxMs = 86_400_000;

/**
 * The state of all resources of one kind. It changes only in {@link apply} and {@link drop}, as a function of the
 * entries alone, whenever {@link save} and {@link reload} are called between them.
 */
export interface StateMachine<Change = unknown, Outcome = unknown> {
  decode(bytes: Uint8Array): Change;
  /** @returns what the proposer's server needs to know. It must not call the server, since entries may be replayed */
  apply(resource: Resource, change: Change, context: EntryContext): Outcome;
  /**
   * Why a resource can't take part in the change of another. It changes nothing. If it returns undefined, {@link apply}
   * must take the whole of `change`.
   */
  refusalOf?(resource: Resource, change: Change, context: EntryContext): unknown;
  /** Whether a resource has been obliterated and holds nothing, so that its name may be forgotten once it is unused. */
  isErased(resource: Resource): boolean;
  /** Deletes what is left of an erased resource. */
  drop(resource: Resource): void;
  /** Writes what it has changed only on the heap, because the database is about to be committed. */
  save(): void;
  /** Forgets what it keeps on the heap, because the database has been rolled back. */
  reload(): void;
}

/** A process that has announced itself to a resource, as a worker or a listener. */
export interface Client {
  /** Unique for each time that a process opens the resource. It begins with the ID and the epoch of its peer. */
  readonly name: string;
  readonly id: string;
  readonly address: string;
  readonly maxPayloadBytes?: number | undefined;
  readonly listens?: boolean | undefined;
  /** A stopped worker may still have jobs and results. */
  readonly worker?: "active" | "stopped" | undefined;
}

/**
 * What is known of a process.
 *
 * - `running`: it is a member of the network, though perhaps a suspect.
 * - `stalled`: it uses this data directory, and has not answered since this replica began, but within its `maxPauseMs`.
 * - `left`: it has said goodbye.
 * - `exited`: it has provably ended without a goodbye.
 * - `silent`: it was declared dead or is unknown, but may be frozen or cut off.
 */
export type ProcessStatus = "running" | "stalled" | "left" | "exited" | "silent";

/** How a change is confirmed. */
export interface Proposal<Change> {
  readonly bytes: Uint8Array;
  /** What `decode` would make of the bytes, which saves the leader that work. */
  readonly change?: Change | undefined;
  /** Whether a lone voter may apply the change before it is synced, because losing it only makes a job run again. */
  readonly isLazy?: boolean | undefined;
}

/** What a server can do. Once the server has ended, no callback runs, and no promise settles. */
export interface ServerContext<Change = unknown, Outcome = unknown> {
  readonly resource: Resource;
  /**
   * Whether this replica leads, and has applied all entries of earlier terms. It stays the same for the server's life. A
   * server that does not lead answers only what may be outdated, such as its status, and can't propose.
   */
  readonly isLeader: boolean;
  readonly term: number;
  /** The name of this replica's process among the clients. Its own worker has the same name. */
  readonly self: string;
  /** The deployment's clock. A change that is proposed now has this time or a later one. */
  readonly now: number;
  readonly wallMs: number;
  readonly monotonicMs: number;
  /** Whether the machine's clock can be set. An idle server learns of that only if it compares the clocks. */
  readonly mayClockStep: boolean;
  readonly clients: readonly Client[];
  /** The largest payload that the peers of all clients and replicas accept. */
  readonly maxPayloadBytes: number;
  /** The copies that the resource lacks. While this is above 0, it takes no change that needs them. */
  readonly missingCopies: number;
  /** Whether all replicas are shutting down, so that a job that started now might find none to take its result. */
  readonly isWindingDown: boolean;
  replication(): ReplicationStatus;
  /** @param name - that of a client, or of any sender of commands */
  statusOf(name: string): ProcessStatus;
  /**
   * Appends a change to the log. Changes are applied in the order of these calls. `done` runs once a majority has the
   * change and it is applied. It gets an error if the state machine has thrown outside of an `attempt`.
   */
  propose(proposal: Proposal<Change>, done: (outcome: Outcome | Error) => void): void;
  /**
   * Calls `done` once the resource's `copies` have all that is applied now. That may be at once.
   *
   * @param participants - the names of resources whose `copies` must have it too
   */
  whenCopied(done: () => void, participants?: readonly string[]): void;
  /** See {@link Server.whyClosed}. */
  whyClosed(name: string): string | undefined;
  /** The copies of another resource. `elsewhere` if another deployment has it, and undefined if none is known to. */
  copiesOf(name: string): Pick<ReplicationStatus, "copies" | "missingCopies"> | "elsewhere" | undefined;
  /**
   * Calls `done` at a moment when reading the state machine is linearizable, and shows nothing that a power failure
   * could undo. That may be at once. Reads don't wait for open proposals.
   */
  read(done: () => void): void;
  /** Sends a request to the process of this name. `done` gets undefined if there is no answer. */
  call(name: string, request: Uint8Array, done: (reply: Uint8Array | undefined) => void): void;
  /** Runs code when the messages that have arrived together are handled, and before their changes form an entry. */
  soon(code: () => void): void;
  /** Sets a timer on the monotonic clock. @returns a function that cancels it */
  after(delayMs: number, code: () => void): () => void;
  /** Reports trouble to the application of this replica's process, as a `storage` event. */
  report(code: string, message: string): void;
  /** Tells the host that {@link Server.summary} may have changed. */
  summaryChanged(): void;
}

/** What the process of a replica knows of a resource without asking. It is posted between threads. */
export interface Summary {
  /** The `status` of the resource, for metrics and warnings. */
  readonly status: unknown;
  /** What must stay in force even if the resource begins again without its data. It is small, and changes rarely. */
  readonly rules?: unknown;
  /** Whether a draining leader should stay a little, because other draining processes have results to report. */
  readonly awaitsResults?: boolean | undefined;
  /** Whether any worker has jobs. One that is not draining yet may begin to before another replica starts. */
  readonly hasRunningJobs?: boolean | undefined;
  /** Whether each voter in memory that stays runs jobs, which might crash them all. */
  readonly areAllVotersBusy?: boolean | undefined;
  /** Whether the draining worker of another process runs jobs that its handlers await, or may ask for more. */
  readonly servesAwaitedJobs?: boolean | undefined;
}

/** Answers the requests for one resource at one replica, until its role or term changes. */
export interface Server {
  /**
   * @param from - the ID of the sender's peer
   * @param reply - if the server ends before it is called, the sender learns that the outcome is unknown
   */
  respond(request: Uint8Array, from: string, reply: (bytes: Uint8Array) => void): void;
  /**
   * Something in the context has changed: the clients, the status of a process, the copies, the limits, `isWindingDown`,
   * or the difference between the clocks.
   */
  changed(): void;
  /** The resource has taken part in the change of another, with this outcome. */
  participated?(outcome: unknown): void;
  /** Set while it takes no calls. Its resource must then take no part in the changes of others either. */
  whyClosed?(): string | undefined;
  summary(): Summary;
  /** Frees what the server holds. Its timers and callbacks have been canceled. */
  end(): void;
}

/** One kind of resource. */
export interface Service<Machine extends StateMachine = StateMachine> {
  /** Whether the resource with this name is of this kind. */
  owns(name: string): boolean;
  /** Creates its tables if they are missing. */
  createMachine(sql: Sql): Machine;
  createServer(machine: Machine, context: ContextOf<Machine>): Server;
  /** A replica needs it for imports, after damage, and for a restore. */
  readonly rescuer?: Rescuer;
}

/** The context of the servers of a state machine. */
export type ContextOf<Machine> =
  Machine extends StateMachine<infer Change, infer Outcome> ? ServerContext<Change, Outcome> : never;
