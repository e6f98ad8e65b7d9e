/**
 * Builds new storage from damaged files, for a directory that no other replica can fill.
 *
 * 1. All rows that can be parsed are copied into a scratch database, whose own structure is therefore sound.
 * 2. Each service reads its rows from there, leaves out those that fail their checksums, and writes the others into the
 *    new database. So all counts and indexes are made anew, and no unchecked byte survives.
 * 3. The intact entries that the old database lacked become the new log, which Raft then applies as after any restart.
 *
 * If the old log still has every entry since the first start, it alone is used, and nothing is lost.
 */
import { seededRandom } from "../../../protocol/core/random.ts";
import type { ReplicaId } from "../../raft/types.ts";
import { checksumOf, DamageError } from "../../storage/damage.ts";
import { DatabaseRemains } from "../../storage/database-remains.ts";
import { type LogRemains, readLogRemains } from "../../storage/log-remains.ts";
import { appliedIndexIn } from "../../storage/replica-storage.ts";
import type { Remains, Sql, Storage, Volume } from "../../storage/types.ts";
import { decodeEntry, deploymentResource, encodeEntry } from "../entry.ts";
import type { Recovery } from "../history.ts";
import type { Label } from "../label.ts";
import { Resources, type Settings } from "../resources.ts";
import type { EntryContext, Service } from "../service.ts";
import { Sessions } from "../sessions.ts";
import type { Steps } from "./steps.ts";

/** How many pages, rows or entries one step takes. */
const stepSize = 64;
/** The index of the base of a first start, before which the database is empty. */
const firstIndex = 1;

/** What a salvage has left behind. */
export interface Loss {
  /** Whether the log had every entry, so that nothing is lost. */
  isNone: boolean;
  /** The rows that have failed their checksums. Those of an unreadable page can't be counted. */
  rows: number;
  entries: number;
  /** The new names of the resources whose own are lost. */
  readonly orphans: string[];
}

/** A row of the table of resources. */
type Row = Partial<Settings> & { name?: string; now?: number; lastId?: number; diskBytes?: number };

/** What can be read of a replica's files. */
export class Salvage implements Disposable {
  readonly log: LogRemains;
  /** Undefined if it is lost, or the files were new. */
  readonly label: Label | undefined;
  readonly loss: Loss = { isNone: false, rows: 0, entries: 0, orphans: [] };
  readonly #services: readonly Service[];
  readonly #database: DatabaseRemains;
  readonly #scratch: Sql & Disposable;
  readonly #open: DisposableStack;
  /** By ID, the intact rows of the table of resources. */
  readonly #rows = new Map<number, Row>();

  /** @param volume - has open storage */
  constructor(files: Remains, volume: Pick<Volume, "openScratch">, services: readonly Service[]) {
    using open = new DisposableStack();
    using newest = new DatabaseRemains(files);
    this.log = readLogRemains(files, newest.id);
    this.label = JSON.parse(this.log.state.label ?? "null") ?? undefined;
    this.#services = services;
    this.#database = open.use(new DatabaseRemains(files, this.log.state.database));
    const scratch = open.use(volume.openScratch());
    this.#scratch = scratch;
    // The tables are created in the same order as in `ReplicatedState`.
    new Resources(scratch);
    new Sessions(scratch);
    for (const service of services) service.createMachine(scratch);
    for (const _ of this.#database.copyTo(scratch, ["applied_entry", "resources"]));
    for (const { id, value, checksum } of scratch.prepare("select id, value, checksum from resources").all())
      if (checksum === checksumOf(id as number, value as string)) this.#rows.set(id as number, JSON.parse(`${value}`));
    this.#open = open.move();
  }

  /** The voters and learners that the database names. */
  get members(): Settings["voters"] {
    return this.#rows.get(deploymentResource)?.voters ?? {};
  }

  /**
   * Fills new storage, with this replica as its only voter. The caller gives it a label, and syncs it.
   *
   * @returns the last entry of the old history
   */
  *rebuild(storage: Storage, id: ReplicaId): Steps<Pick<Recovery, "index" | "term" | "now">> {
    const { log, loss } = this;
    const members = { voters: [id], learners: [] };
    const stated = appliedIndexIn(this.#scratch);
    loss.isNone = log.state.firstBaseIndex === firstIndex && (yield* this.#hasAllEntries(stated));
    const applied = loss.isNone ? firstIndex : (stated ?? (yield* this.#guessAppliedIndex()));
    const term = Math.max(1, log.state.term ?? 0, log.entryAt(log.lastIndex)?.term ?? 0);
    // Only the log of a first start may begin at that index, because a later salvage would take it for one.
    const base = { index: loss.isNone ? firstIndex : Math.max(firstIndex + 1, applied), term, members };
    storage.log.saveVote(term, undefined);
    storage.begin(base);
    if (!loss.isNone) yield* this.#copyRows(storage);
    const now = yield* this.#copyEntries(storage, applied);
    const index = Math.max(applied, log.lastIndex);
    return { index, term: log.entryAt(index)?.term ?? term, now };
  }

  [Symbol.dispose](): void {
    this.#open.dispose();
  }

  *#hasAllEntries(appliedIndex: number | undefined): Steps<boolean> {
    const { log } = this;
    if (!log.isWhole || log.lastIndex < (appliedIndex ?? 0)) return false;
    for (let index = firstIndex + 1; index <= log.lastIndex; index++) {
      if (log.entryAt(index) === undefined) return false;
      if (index % stepSize === 0) yield;
    }
    return true;
  }

  /** If this is too low, the sessions still keep a command from running twice. */
  *#guessAppliedIndex(): Steps<number> {
    const { log } = this;
    const appliedAt = this.#rows.get(deploymentResource)?.now ?? 0;
    let index = log.lastIndex;
    for (; index > (log.state.base?.index ?? firstIndex); index--) {
      const data = log.entryAt(index)?.data;
      if (data !== undefined && decodeEntry(data).now < appliedAt) break;
      if (index % stepSize === 0) yield;
    }
    return index;
  }

  *#copyRows(storage: Storage): Steps {
    const { sql, appliedIndex } = storage;
    const [scratch, rows, loss] = [this.#scratch, this.#rows, this.loss];
    let pages = 0;
    for (const _ of this.#database.copyTo(scratch)) if (++pages % stepSize === 0) yield;
    for (const { rescuer } of this.#services)
      for (const id of rescuer?.idsIn(scratch) ?? []) {
        if (rows.has(id)) continue;
        loss.orphans.push(rescuer!.nameOfOrphan(id));
        rows.set(id, { name: loss.orphans.at(-1)!, createdAt: 0, diskBytes: 0, limits: {} } as Row);
      }
    const resources = new Resources(sql);
    const own = rows.get(deploymentResource) ?? (resources.settings as Row);
    const lastId = rows.keys().reduce((most, id) => Math.max(most, id), own.lastId ?? 0);
    for (const [id, row] of new Map(rows).set(deploymentResource, { ...own, lastId })) {
      const value = JSON.stringify(row.diskBytes === undefined ? row : { ...row, diskBytes: 0 });
      sql.prepare("insert into resources values (?, ?, ?)").run(id, value, checksumOf(id, value));
    }
    resources.reload();
    const { now } = resources;
    const sessions = new Sessions(sql);
    const machines = new Map(this.#services.map((service) => [service, service.createMachine(sql)]));
    const commit = (): void => {
      for (const part of [resources, sessions, ...machines.values()]) part.save();
      storage.commit(appliedIndex);
      storage.checkpoint();
    };
    const random = seededRandom(appliedIndex);
    const context: EntryContext = {
      index: appliedIndex,
      term: storage.log.term,
      now,
      wallMs: now,
      random: () => random.below(2 ** 32) / 2 ** 32,
      sessionOf: (client) => sessions.get(client),
      setSession: (client, session) => sessions.set(client, session, now),
      attempt: (run) => run(),
    };
    for (const resource of resources.byId.values()) {
      const [service, machine] = machines.entries().find(([{ owns }]) => owns(resource.name))!;
      for (const change of service.rescuer!.salvage(scratch, resource.id, () => loss.rows++)) {
        machine.apply(resource, machine.decode(change), context);
        commit();
        yield;
      }
    }
    const old = new Sessions(scratch);
    for (const [at, { client }] of scratch.prepare("select client from sessions").all().entries()) {
      try {
        const session = old.get(client as string);
        if (session !== undefined) sessions.set(client as string, session, now);
      } catch (error) {
        if (!(error instanceof DamageError)) throw error;
      }
      if (at % stepSize === 0) sessions.save();
    }
    commit();
    storage.checkpoint(true);
  }

  /**
   * Entries name resources by their IDs, which are given out in order. Say that a lost entry has created the store A with
   * the ID 5. The next one creates B, which now gets that ID, and A's later writes would go to B. So after a loss, only
   * the changes of resources that were known before it are kept.
   *
   * @returns the time of the last entry
   */
  *#copyEntries(storage: Storage, after: number): Steps<number> {
    const { log, loss } = this;
    const own = loss.isNone ? { now: 0, lastId: deploymentResource } : this.#rows.get(deploymentResource);
    const rows = loss.isNone ? [] : [...this.#rows];
    const names = new Set(rows.map(([, { name }]) => name));
    let lastId = rows.reduce((most, [id]) => Math.max(most, id), own?.lastId ?? 0);
    let hasGap = own === undefined || loss.orphans.length > 0;
    let now = own?.now ?? 0;
    const isSafe = ({ resource, bytes }: { resource: number; bytes: Uint8Array }): boolean => {
      if (resource !== deploymentResource) return !hasGap || resource <= lastId;
      const { type, name } = JSON.parse(Buffer.from(bytes).toString());
      if (!hasGap && (type === "configure" || type === "locate") && !names.has(name)) lastId++;
      names.add(name);
      return true;
    };
    for (let index = after + 1; index <= log.lastIndex; index++) {
      const entry = log.entryAt(index);
      const decoded = entry?.data && decodeEntry(entry.data);
      const changes = decoded?.changes.filter(isSafe) ?? [];
      hasGap ||= entry === undefined;
      if (entry === undefined || changes.length < (decoded?.changes.length ?? 0)) loss.entries++;
      now = Math.max(now, decoded?.now ?? 0);
      const { term, lastIndex } = storage.log;
      storage.log.append(lastIndex, [decoded ? { term, data: encodeEntry(decoded, changes) } : { term }]);
      if (index % stepSize !== 0) continue;
      storage.write();
      yield;
    }
    return now;
  }
}
