/** The transactions of a database: the first write begins one, and nothing is ever written outside of one. */
import type { DatabaseSync, StatementSync } from "node:sqlite";
import { DamageError, isDamage } from "./damage.ts";
import type { Sql } from "./types.ts";

/** `node:sqlite` doesn't tell whether a statement writes. A false match only begins a transaction early. */
const writes = /\b(?:insert|update|delete|replace|create|drop|alter|savepoint|reindex|analyze)\b/i;

/** What a connection asks of its owner. */
export interface ConnectionOwner {
  /** Names the database in messages. */
  readonly path: string;
  /** Throws if another process has taken the files. */
  mustHold(): void;
  /** Sees each error of SQLite, and may throw a better one. */
  onError(error: unknown): void;
}

/** SQLite's error as a {@link DamageError} if it reports corruption, and otherwise unchanged. */
export function asDamage(error: unknown, path: string): unknown {
  if (error instanceof DamageError || !isDamage(error)) return error;
  return new DamageError(`${path} is damaged: ${(error as Error).message}`, { cause: error });
}

/** One holder's use of a database. */
export class Connection implements Sql {
  readonly #database: DatabaseSync;
  readonly #owner: ConnectionOwner;
  readonly #statements = new Map<string, StatementSync>();
  #isInTransaction = false;
  #failure: unknown;

  constructor(database: DatabaseSync, owner: ConnectionOwner) {
    this.#database = database;
    this.#owner = owner;
  }

  get isInTransaction(): boolean {
    return this.#isInTransaction;
  }

  prepare(text: string): StatementSync {
    let statement = this.#statements.get(text);
    if (statement === undefined) {
      statement = this.#call(false, () => this.#database.prepare(text));
      this.#wrap(statement, writes.test(text));
      this.#statements.set(text, statement);
    }
    return statement;
  }

  exec(text: string): void {
    this.#call(writes.test(text), () => this.#database.exec(text));
  }

  /** Begins a transaction, unless one is open. */
  begin(): void {
    this.#call(true, () => {});
  }

  commit(): void {
    this.#end("commit");
  }

  rollback(): void {
    this.#end("rollback");
  }

  /** Makes all later calls throw an error. */
  fail(error: unknown): void {
    this.#failure ??= error;
  }

  #end(text: string): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#isInTransaction) this.exec(text);
    this.#isInTransaction = false;
  }

  #wrap(statement: StatementSync, isWrite: boolean): void {
    const methods = statement as unknown as Record<string, (...values: unknown[]) => unknown>;
    for (const name of ["run", "get", "all", "iterate"]) {
      const method = methods[name]!;
      const call = (...values: unknown[]): unknown => this.#call(isWrite, () => method.apply(statement, values));
      const iterate = (...values: unknown[]): unknown => this.#rowsOf(call(...values) as Iterator<unknown>);
      Object.defineProperty(statement, name, { value: name === "iterate" ? iterate : call });
    }
  }

  *#rowsOf(rows: Iterator<unknown>): Generator<unknown> {
    const next = (): IteratorResult<unknown> => this.#call(false, () => rows.next());
    try {
      for (let row = next(); !row.done; row = next()) yield row.value;
    } finally {
      if (this.#failure === undefined) rows.return?.();
    }
  }

  #call<Result>(isWrite: boolean, step: () => Result): Result {
    if (this.#failure !== undefined) throw this.#failure;
    try {
      if (isWrite && !this.#isInTransaction) this.#begin();
      return step();
    } catch (cause) {
      const error = asDamage(cause, this.#owner.path);
      // After some errors, SQLite rolls back by itself. Going on would commit the later changes without the earlier ones.
      if (this.#isInTransaction && !this.#database.isTransaction) this.fail(error);
      this.#owner.onError(cause);
      throw error;
    }
  }

  #begin(): void {
    // A fenced process must not take the write lock, because it might be stopped while it has it.
    this.#owner.mustHold();
    this.#database.exec("begin immediate");
    try {
      // If the files are held while we have that lock, then no successor has written yet, or will before our commit.
      this.#owner.mustHold();
    } catch (error) {
      this.#database.exec("rollback");
      throw error;
    }
    this.#isInTransaction = true;
  }
}
