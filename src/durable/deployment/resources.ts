/** What a deployment stores about itself: its settings, and the names of its queues and stores with the space that they use. */
import type { ReplicaId } from "../raft/types.ts";
import { checksumOf, DamageError } from "../storage/damage.ts";
import type { Sql } from "../storage/types.ts";
import { deploymentResource, laterVersionError, machineVersion } from "./entry.ts";
import type { Resource } from "./service.ts";

/**
 * A resource may fill this share of the space that the others leave. So one that is full leaves the rest of that space
 * to those that still grow.
 */
const resourceShare = 0.75;
/** How much of its name a resource keeps when it gives way. */
const stemMaxBytes = 150;

/** What the deployment remembers of a voter, for the time when it is missing. */
export interface VoterRecord {
  readonly address: string;
  /** Since when the leaders have missed it, on the deployment's clock. */
  readonly absentSince?: number | undefined;
}

/** The replicated settings of a deployment. Its leader keeps them up to date. */
export interface Settings {
  /** The newest version of the state machines that all voters have. */
  readonly version: number;
  /** The space for all resources together. */
  readonly spaceBytes: number;
  /** The `copies` of a resource that has no others: 1 on a lone machine, and 2 from the time that it has company. */
  readonly copies: number;
  /** The `copies` that an operator has given to a recovery. It applies until more replicas run. */
  readonly copiesMax?: number | undefined;
  readonly voters: Readonly<Record<ReplicaId, VoterRecord>>;
}

/** What the processes that use a resource have asked for. */
export interface ResourceOptions {
  readonly limits: Resource["limits"];
  readonly copies?: number | undefined;
  /** The higher `copies` of some of its processes. It ends with them. */
  readonly raisedCopies?: number | undefined;
}

interface ResourceRow extends ResourceOptions {
  readonly name: string;
  /** On the deployment's clock. */
  readonly createdAt: number;
  diskBytes: number;
  /** Set after {@link Resources.giveWay}, until the data has been imported into the resource of this name. */
  readonly importInto?: string | undefined;
}

/** A name that another deployment has. */
interface HomeRow {
  readonly name: string;
  readonly home: string;
}

interface OwnRow extends Settings {
  /** The time of the last entry. */
  now: number;
  lastId: number;
}

const firstRow: Readonly<OwnRow> = {
  version: machineVersion,
  spaceBytes: Number.MAX_SAFE_INTEGER,
  copies: 1,
  voters: {},
  now: 0,
  lastId: deploymentResource,
};

/** A queue or a store. The object stays the same when the database is rolled back. */
export class StoredResource implements Resource {
  readonly id: number;
  row: ResourceRow;
  readonly #table: Resources;

  constructor(table: Resources, id: number, row: ResourceRow) {
    this.#table = table;
    this.id = id;
    this.row = row;
  }

  get name(): string {
    return this.row.name;
  }

  get limits(): Resource["limits"] {
    return this.row.limits;
  }

  get diskBytes(): number {
    return this.row.diskBytes;
  }

  get capacityBytes(): number {
    const { settings, usedBytes } = this.#table;
    return Math.max(0, Math.floor(resourceShare * (settings.spaceBytes - (usedBytes - this.diskBytes))));
  }

  get sharedUsage(): number {
    const { settings, usedBytes } = this.#table;
    return Math.min(1, usedBytes / Math.max(1, settings.spaceBytes));
  }

  grow(bytes: number): void {
    this.row.diskBytes += bytes;
    this.#table.usedBytes += bytes;
    this.#table.touch(this.id);
  }
}

/** The table of resources, which is also kept on the heap. The deployment's own settings are its first row. */
export class Resources {
  readonly byId = new Map<number, StoredResource>();
  readonly byName = new Map<string, StoredResource>();
  /** By name, the other deployment that has it. */
  readonly homes = new Map<string, HomeRow & { readonly id: number }>();
  usedBytes = 0;
  readonly #sql: Sql;
  readonly #unsaved = new Set<number>();
  readonly #unsavedHomes = new Map<number, HomeRow>();
  /** The resources that were deleted since the last commit. A rollback brings the same objects back. */
  readonly #deleted = new Map<number, StoredResource>();
  #own: OwnRow = { ...firstRow };

  constructor(sql: Sql) {
    this.#sql = sql;
    sql.exec("create table if not exists resources (id integer primary key, value text, checksum int)");
    this.reload();
  }

  get settings(): Settings {
    return this.#own;
  }

  /** The deployment's clock, as of the last entry. */
  get now(): number {
    return this.#own.now;
  }

  advance(now: number): void {
    this.#own.now = Math.max(this.#own.now, now);
    this.touch(deploymentResource);
  }

  setSettings(settings: Settings): void {
    if (settings.version > machineVersion) throw laterVersionError(settings.version);
    const { now, lastId } = this.#own;
    this.#own = { ...settings, now, lastId };
  }

  /**
   * Stores which other deployment has a name, unless this one has it, or knows another home than `replaces`.
   *
   * @param home - undefined forgets it
   */
  locate(name: string, home: string | undefined, replaces: string | undefined): void {
    const known = this.homes.get(name);
    if (this.byName.has(name) || (known !== undefined && known.home !== replaces)) return;
    const id = known?.id ?? ++this.#own.lastId;
    this.homes.delete(name);
    this.#unsavedHomes.delete(id);
    this.touch(id);
    if (home === undefined) return;
    this.homes.set(name, { id, name, home });
    this.#unsavedHomes.set(id, { name, home });
  }

  /** Creates the resource if the name is new, and no other deployment is known to have it. */
  configure(name: string, { limits, copies, raisedCopies }: ResourceOptions): void {
    if (this.homes.has(name)) return;
    const known = this.byName.get(name);
    const { createdAt = this.now, diskBytes = 0, importInto } = known?.row ?? {};
    const id = known?.id ?? ++this.#own.lastId;
    this.#put(id, { name, createdAt, diskBytes, limits, copies, raisedCopies, importInto });
    this.touch(id);
  }

  /** Frees a name that another deployment has begun first. The data stays under a new name, until an operator deletes it. */
  giveWay({ id, name, row }: StoredResource): void {
    // The suffix must not take the name beyond its limit.
    const stem = name.slice(0, Buffer.byteLength(name) > stemMaxBytes ? stemMaxBytes / 3 : undefined).toWellFormed();
    this.byName.delete(name);
    this.#put(id, { ...row, name: `${stem}.superseded-${id}`, importInto: name });
    this.touch(id);
  }

  endImport({ id, row }: StoredResource): void {
    this.#put(id, { ...row, importInto: undefined });
    this.touch(id);
  }

  delete(resource: StoredResource): void {
    this.usedBytes -= resource.diskBytes;
    this.byId.delete(resource.id);
    this.byName.delete(resource.name);
    this.#deleted.set(resource.id, resource);
    this.touch(resource.id);
  }

  /** An empty resource that is not stored, for the status of a name that this replica does not know. */
  placeholder(name: string): StoredResource {
    return new StoredResource(this, -1, { name, createdAt: this.now, diskBytes: 0, limits: {} });
  }

  touch(id: number): void {
    this.#unsaved.add(id);
  }

  save(): void {
    for (const id of this.#unsaved) {
      const value = JSON.stringify(
        id === deploymentResource ? this.#own : (this.byId.get(id)?.row ?? this.#unsavedHomes.get(id)),
      );
      if (value === undefined) this.#sql.prepare("delete from resources where id = ?").run(id);
      else this.#sql.prepare("insert or replace into resources values (?, ?, ?)").run(id, value, checksumOf(id, value));
    }
    this.#unsaved.clear();
    this.#unsavedHomes.clear();
    this.#deleted.clear();
  }

  reload(): void {
    for (const resource of this.byId.values()) this.#deleted.set(resource.id, resource);
    this.byId.clear();
    this.byName.clear();
    this.homes.clear();
    this.#unsavedHomes.clear();
    this.#unsaved.clear();
    this.#own = { ...firstRow };
    this.usedBytes = 0;
    for (const row of this.#sql.prepare("select id, value, checksum from resources").all()) {
      const { id, value, checksum } = row as { id: number; value: string; checksum: number };
      if (checksum !== checksumOf(id, value))
        throw new DamageError("the list of queues and stores has a wrong checksum");
      const parsed = JSON.parse(value);
      if (id === deploymentResource) this.#own = parsed;
      else if ("home" in parsed) this.homes.set(parsed.name, { ...parsed, id });
      else this.usedBytes += this.#put(id, parsed).diskBytes;
    }
    if (this.#own.version > machineVersion) throw laterVersionError(this.#own.version);
  }

  #put(id: number, row: ResourceRow): StoredResource {
    const resource = this.byId.get(id) ?? this.#deleted.get(id) ?? new StoredResource(this, id, row);
    resource.row = row;
    this.byId.set(id, resource);
    this.byName.set(row.name, resource);
    return resource;
  }
}
