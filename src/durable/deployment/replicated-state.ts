/** Applies committed entries to the database: to the deployment's own tables, and to the state machines of its services. */
import { type Random, seededRandom } from "../../protocol/core/random.ts";
import type { Entry } from "../raft/types.ts";
import { BadSnapshotError, FencedError, isDamage } from "../storage/damage.ts";
import type { Storage } from "../storage/types.ts";
import { decodeEntry, deploymentResource, type EncodedChange } from "./entry.ts";
import { type ResourceOptions, Resources, type Settings, type StoredResource } from "./resources.ts";
import type { EntryContext, Participant, Service, StateMachine } from "./service.ts";
import { Sessions } from "./sessions.ts";

/** Old sessions are deleted in each entry whose index is a multiple of this. */
const expiryInterval = 1_024;
/** How much of the log is read at once. */
const readBytes = 1_048_576;

/** A change of the deployment itself. It travels as JSON. */
export type DeploymentChange =
  /** Creates a resource, or changes its options. */
  | ({ readonly type: "configure"; readonly name: string } & ResourceOptions)
  /** Forgets a resource, if it is still erased. */
  | { readonly type: "drop"; readonly name: string }
  /** See `Resources.locate`. */
  | {
      readonly type: "locate";
      readonly name: string;
      readonly home?: string | undefined;
      readonly replaces?: string | undefined;
    }
  /** Another deployment, its new `home`, has begun this name first. */
  | { readonly type: "giveWay"; readonly name: string; readonly home: string }
  /** The resource that has given way has been imported. */
  | { readonly type: "imported"; readonly name: string }
  | { readonly type: "settings"; readonly settings: Settings };

/** A change of the deployment, for `encodeEntry`. */
export function encodeDeploymentChange(change: DeploymentChange): EncodedChange {
  return { resource: deploymentResource, bytes: Buffer.from(JSON.stringify(change)) };
}

/** Gets what the replica needs to know of the entries. */
export interface StateListener {
  /** The changes of an entry that this process has proposed, as far as it still has them decoded. */
  decodedAt?(index: number): readonly { readonly change?: unknown }[] | undefined;
  /** Called once for each entry, with an outcome or an error for each of its changes. */
  onApplied?(index: number, entry: Entry, outcomes: readonly unknown[]): void;
  /** The settings or the resources may have changed. @param hasNewOptions - whether that may concern a running server */
  onDeploymentChanged?(hasNewOptions: boolean): void;
  /** A command has thrown, and has been refused. That is a bug. */
  onFault?(error: unknown): void;
}

/** Runtimes word their errors differently, and a result may be stored. So all replicas give the same reason. */
const faultMessage = "it has failed to run the call, and has changed nothing: see the log of its leader";

/** The result codes of SQLite that depend only on the statement and the rows: ERROR, TOOBIG, CONSTRAINT, MISMATCH, RANGE. */
const repeatableCodes = new Set([1, 18, 19, 20, 25]);

/** Whether every replica gets this error too. Any other error says something about this machine, so it must stop. */
function followsFromEntry(error: unknown): boolean {
  if (isDamage(error) || error instanceof FencedError || error instanceof BadSnapshotError) return false;
  const { code, errcode, message } = Object(error) as NodeJS.ErrnoException & { errcode?: number };
  if (code === "ERR_SQLITE_ERROR") return repeatableCodes.has((errcode ?? 0) & 0xff);
  return (
    !/^E[A-Z]+$/.test(code ?? "") && code !== "ERR_INVALID_STATE" && !/allocat|call stack|memory/i.test(message ?? "")
  );
}

/** The state of one replica. */
export class ReplicatedState {
  readonly resources: Resources;
  readonly #storage: Storage;
  readonly #machines: ReadonlyMap<Service, StateMachine>;
  readonly #sessions: Sessions;
  readonly #listener: StateListener;
  /** By the index of an entry since the last commit, the numbers of its attempts that throw. */
  readonly #faults = new Map<number, Set<number>>();
  /** The number of the innermost attempt that has just thrown. */
  #thrownAt: number | undefined;
  readonly #participations: (readonly [StoredResource, outcome: unknown])[] = [];
  #appliedIndex: number;

  constructor(storage: Storage, services: readonly Service[], listener: StateListener = {}) {
    const { sql } = storage;
    this.#storage = storage;
    this.#listener = listener;
    this.#appliedIndex = storage.appliedIndex;
    this.resources = new Resources(sql);
    this.#sessions = new Sessions(sql);
    this.#machines = new Map(services.map((service) => [service, service.createMachine(sql)]));
    // A rollback must not take the tables with it.
    storage.commit(this.#appliedIndex);
  }

  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  /** Whether entries have been applied since the last commit. */
  get isDirty(): boolean {
    return this.#appliedIndex > this.#storage.appliedIndex;
  }

  /** The service of a name, and its state machine. */
  serviceOf(name: string): readonly [Service, StateMachine] {
    for (const pair of this.#machines) if (pair[0].owns(name)) return pair;
    throw new Error(`no service stores ${JSON.stringify(name)}`);
  }

  /**
   * Applies the next entries of the log, as many as are read at once, and none beyond `commitIndex`.
   *
   * @throws whatever stops the replica
   */
  applySome(commitIndex: number): void {
    if (commitIndex <= this.#appliedIndex) return;
    const entries = this.#storage.log.read(this.#appliedIndex, readBytes);
    for (let at = 0; at < entries.length && this.#appliedIndex < commitIndex; at++) {
      const index = this.#appliedIndex + 1;
      const outcomes = this.#applyOrRefuse(index, entries[at]!);
      this.#appliedIndex = index;
      this.#listener.onApplied?.(index, entries[at]!, outcomes);
    }
  }

  /** The resources that have taken part in the changes of others in the last entry. Only the first call gets them. */
  takeParticipations(): (readonly [StoredResource, outcome: unknown])[] {
    return this.#participations.splice(0);
  }

  /** Commits the database. The log must be synced up to {@link appliedIndex}. */
  commit(): void {
    for (const machine of this.#machines.values()) machine.save();
    this.#sessions.save();
    this.resources.save();
    this.#storage.commit(this.#appliedIndex);
    this.#faults.clear();
  }

  /**
   * A savepoint for each command would slow down all of them for the sake of a bug. So after an error, the database is
   * rolled back to its last commit, and the entries since then are applied again, without the command that has thrown.
   */
  #applyOrRefuse(index: number, entry: Entry): unknown[] {
    for (let decoded = this.#listener.decodedAt?.(index); ; decoded = undefined) {
      try {
        this.#thrownAt = undefined;
        return this.#apply(index, entry, decoded);
      } catch (error) {
        const attempt = this.#thrownAt;
        if (attempt === undefined || !followsFromEntry(error)) throw error;
        this.#listener.onFault?.(error);
        // The attempts within this one are no longer made, so later ones get their numbers.
        const earlier = [...(this.#faults.get(index) ?? [])].filter((one) => one < attempt);
        this.#faults.set(index, new Set([...earlier, attempt]));
        this.#replayBefore(index);
      }
    }
  }

  #replayBefore(end: number): void {
    const storage = this.#storage;
    storage.rollback();
    this.resources.reload();
    this.#sessions.reload();
    for (const machine of this.#machines.values()) machine.reload();
    for (let index = storage.appliedIndex + 1; index < end; index++)
      this.#apply(index, storage.log.read(index - 1, 0)[0]!, undefined);
  }

  #apply(index: number, { term, data }: Entry, decoded: readonly { change?: unknown }[] | undefined): unknown[] {
    this.#participations.length = 0;
    if (data === undefined) return [];
    const { resources } = this;
    const sessions = this.#sessions;
    const { now: proposedAt, wallMs, seed, changes } = decodeEntry(data);
    resources.advance(proposedAt);
    const { now } = resources;
    if (index % expiryInterval === 0) sessions.expire(now);
    const faults = this.#faults.get(index);
    let attempts = 0;
    let random: Random | undefined;
    const context: EntryContext = {
      index,
      term,
      now,
      wallMs,
      random() {
        random ??= seededRandom(seed);
        return random.below(2 ** 32) / 2 ** 32;
      },
      sessionOf: (client) => sessions.get(client),
      setSession: (client, session) => sessions.set(client, session, now),
      participantOf: (name) => this.#participantOf(name, context),
      attempt: (run, onFault) => {
        const attempt = attempts++;
        if (faults?.has(attempt)) return onFault(faultMessage);
        try {
          return run();
        } catch (error) {
          this.#thrownAt ??= attempt;
          throw error;
        }
      },
    };
    return changes.map(({ resource: id, bytes }, at) => {
      if (id === deploymentResource) return this.#applyOwn(JSON.parse(Buffer.from(bytes).toString()));
      const resource = resources.byId.get(id);
      if (resource === undefined) return new Error("it has been deleted");
      const [, machine] = this.serviceOf(resource.name);
      return context.attempt(
        () => machine.apply(resource, decoded?.[at]?.change ?? machine.decode(bytes), context),
        (message) => new Error(message),
      );
    });
  }

  #participantOf(name: string, context: EntryContext): Participant | undefined {
    const resource = this.resources.byName.get(name);
    const [, machine] = this.serviceOf(name);
    if (resource === undefined || machine.refusalOf === undefined) return undefined;
    return {
      refusalOf: (change) => machine.refusalOf!(resource, change, context),
      apply: (change) => {
        const outcome = machine.apply(resource, change, context);
        this.#participations.push([resource, outcome]);
        return outcome;
      },
    };
  }

  #applyOwn(change: DeploymentChange): undefined {
    const { resources } = this;
    const hasNewOptions = change.type === "settings" || resources.byName.has(change.name);
    if (change.type === "settings") resources.setSettings(change.settings);
    else if (change.type === "locate") resources.locate(change.name, change.home, change.replaces);
    else if (change.type === "configure") resources.configure(change.name, change);
    else {
      const resource = resources.byName.get(change.name);
      const [, machine] = this.serviceOf(change.name);
      if (resource === undefined) return;
      if (change.type === "imported") resources.endImport(resource);
      else if (machine.isErased(resource) || (change.type === "giveWay" && resource.diskBytes === 0)) {
        machine.drop(resource);
        resources.delete(resource);
      } else if (change.type === "giveWay") resources.giveWay(resource);
      if (change.type === "giveWay") resources.locate(change.name, change.home, undefined);
    }
    this.#listener.onDeploymentChanged?.(hasNewOptions);
  }
}
