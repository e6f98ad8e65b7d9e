/**
 * Records the imports in the deployment's database, so that each happens once and whole.
 *
 * The pages of a copy are first *staged* in a table. If the directory that sends them is lost, another copy's pages replace
 * them, and the queue has seen none. Once all are there, they are *loaded* one by one, for which no old file is needed.
 *
 * Specification: docs/internals/protocol/formats.md, "The upgrade from format 1".
 */
import type { EntryContext, Proposal, Resource, StateMachine } from "../deployment/service.ts";
import { checksumOf, DamageError } from "../storage/damage.ts";
import type { Sql } from "../storage/types.ts";
import type { Origin } from "./copies.ts";

/** The first byte of a step. The changes of queues and stores begin with the version of their messages. */
const stepMark = 0xff;

/** How far the import of a name has come. A row that is `done` stays when its queue is deleted. */
export type ImportRow =
  /** `isForced`: an operator has given up the copies that are missing. */
  | { readonly phase: "awaiting"; readonly isForced: boolean }
  /** Another deployment imports the name, so this one forgets it. */
  | { readonly phase: "released" }
  | { readonly phase: "loading"; readonly origin: Origin; readonly pages: number; readonly loaded: number }
  | { readonly phase: "done"; readonly origin: Origin };

/** A change of the ledger. A `stage` is followed by the bytes of its page, which are a change of the queue or store. */
export type Step =
  | { readonly op: "await"; readonly isForced: boolean }
  /** `cancel`: there is nothing to import after all. */
  | { readonly op: "release" | "cancel" | "load" }
  | { readonly op: "stage"; readonly number: number }
  | { readonly op: "seal"; readonly pages: number; readonly origin: Origin };

/** JSON and further bytes, after a byte that tells them from what else their channel carries. */
export function pack(mark: number, value: object, bytes: Uint8Array = new Uint8Array()): Buffer {
  return Buffer.concat([Buffer.of(mark), Buffer.from(`${JSON.stringify(value)}\n`), bytes]);
}

/** The reverse of {@link pack}. The bytes share their memory. */
export function unpack<Value>(packed: Uint8Array): [Value, Buffer] {
  const bytes = Buffer.from(packed.buffer, packed.byteOffset, packed.length);
  const end = bytes.indexOf("\n", 1);
  return [JSON.parse(bytes.toString("utf8", 1, end)), bytes.subarray(end + 1)];
}

/** A step as a change of its name. */
export function proposalOf(step: Step, page?: Uint8Array): Proposal<unknown> {
  return { bytes: pack(stepMark, step, page) };
}

class DecodedStep {
  readonly step: Step;
  readonly page: Buffer;

  constructor(bytes: Uint8Array) {
    [this.step, this.page] = unpack<Step>(bytes);
  }
}

/** The imports of one database. */
export class Ledger {
  readonly rows: Map<string, ImportRow> = new Map();
  readonly sql: Sql;
  readonly #changed: () => void;

  /** @param changed - must not use the database, because entries may be replayed */
  constructor(sql: Sql, changed: () => void) {
    this.sql = sql;
    this.#changed = changed;
    sql.exec(`
      create table if not exists imports (name blob primary key, value text not null, checksum integer not null) strict;
      create table if not exists import_pages (
        resource integer not null, number integer not null, checksum integer not null, page blob not null,
        primary key (resource, number)
      ) strict`);
    this.reload();
  }

  reload(): void {
    this.rows.clear();
    for (const row of this.sql.prepare("select name, value, checksum from imports").all()) {
      const { value, checksum } = row as { value: string; checksum: number };
      const name = Buffer.from(row.name as Uint8Array).toString();
      if (checksum !== checksumOf(name, value)) throw new DamageError("a row of the table imports is damaged");
      this.rows.set(name, JSON.parse(value));
    }
    this.#changed();
  }

  /** A step that no longer fits the row does nothing, so a leader may repeat what its predecessor has proposed. */
  apply(resource: Resource, { step, page }: DecodedStep, load: (page: Uint8Array) => void): void {
    const { id, name } = resource;
    const row = this.rows.get(name);
    if (row?.phase === "loading" && step.op === "load") {
      const { origin, pages, loaded } = row;
      if (loaded < pages) load(this.#takePage(id, loaded));
      this.#set(name, loaded + 1 < pages ? { ...row, loaded: loaded + 1 } : { phase: "done", origin });
    }
    if (row?.phase === "loading" || row?.phase === "done" || step.op === "load") return;
    if (step.op === "await") this.#set(name, { phase: "awaiting", isForced: step.isForced });
    else if (step.op === "stage")
      this.sql
        .prepare("replace into import_pages values (?, ?, ?, ?)")
        .run(id, step.number, checksumOf(id, step.number, page), page);
    else {
      const kept = step.op === "seal" ? step.pages : 0;
      this.sql.prepare("delete from import_pages where resource = ? and number >= ?").run(id, kept);
      if (step.op === "seal") this.#set(name, { phase: "loading", origin: step.origin, pages: kept, loaded: 0 });
      else this.#set(name, step.op === "release" ? { phase: "released" } : undefined);
    }
  }

  /** Forgets what is left of a resource that is being dropped. */
  drop({ id, name }: Resource): void {
    this.sql.prepare("delete from import_pages where resource = ?").run(id);
    if (this.rows.get(name)?.phase === "released") this.#set(name, undefined);
  }

  #takePage(resource: number, number: number): Uint8Array {
    const take = this.sql.prepare(
      "delete from import_pages where resource = ? and number = ? returning page, checksum",
    );
    const { page, checksum } = take.get(resource, number) ?? {};
    if (page instanceof Uint8Array && checksum === checksumOf(resource, number, page)) return page;
    throw new DamageError("a row of the table import_pages is damaged");
  }

  #set(name: string, row: ImportRow | undefined): void {
    const value = JSON.stringify(row);
    if (row === undefined) this.sql.prepare("delete from imports where name = ?").run(Buffer.from(name));
    else
      this.sql.prepare("replace into imports values (?, ?, ?)").run(Buffer.from(name), value, checksumOf(name, value));
    if (row === undefined) this.rows.delete(name);
    else this.rows.set(name, row);
    this.#changed();
  }
}

/** The state machine of queues or stores, which also takes the steps of their imports. */
export class ImportingMachine implements Required<StateMachine> {
  readonly inner: StateMachine;
  readonly ledger: Ledger;

  constructor(inner: StateMachine, ledger: Ledger) {
    this.inner = inner;
    this.ledger = ledger;
  }

  decode(bytes: Uint8Array): unknown {
    return bytes[0] === stepMark ? new DecodedStep(bytes) : this.inner.decode(bytes);
  }

  apply(resource: Resource, change: unknown, context: EntryContext): unknown {
    const { inner } = this;
    if (!(change instanceof DecodedStep)) return inner.apply(resource, change, context);
    return this.ledger.apply(resource, change, (page) => inner.apply(resource, inner.decode(page), context));
  }

  refusalOf(resource: Resource, change: unknown, context: EntryContext): unknown {
    return this.inner.refusalOf?.(resource, change, context);
  }

  isErased(resource: Resource): boolean {
    const { phase = "done" } = this.ledger.rows.get(resource.name) ?? {};
    return phase === "released" || (phase === "done" && this.inner.isErased(resource));
  }

  drop(resource: Resource): void {
    this.ledger.drop(resource);
    this.inner.drop(resource);
  }

  save(): void {
    this.inner.save();
  }

  reload(): void {
    this.ledger.reload();
    this.inner.reload();
  }
}
