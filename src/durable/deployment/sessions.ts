/** The table of client sessions. A busy session changes with each entry, so it is written only when the database commits. */
import { checksumOf, DamageError } from "../storage/damage.ts";
import type { Sql } from "../storage/types.ts";
import { type Session, sessionMaxMs } from "./service.ts";

/** Beyond this, the cache is emptied at the next commit, and sessions are read again when they are used. */
const cachedMax = 4_096;
/** The limit for the sessions that one entry deletes. Further ones wait for the next. */
const expiredMax = 4_096;

type Row = Session & { readonly at: number };

/** The sessions of all queues and stores. */
export class Sessions {
  readonly #sql: Sql;
  readonly #cache = new Map<string, Row>();
  readonly #unsaved = new Set<string>();

  constructor(sql: Sql) {
    this.#sql = sql;
    sql.exec(`
      create table if not exists sessions (client text primary key, last int, results text, at int, checksum int) without rowid;
      create index if not exists sessions_by_age on sessions (at)`);
  }

  get(client: string): Session | undefined {
    const cached = this.#cache.get(client);
    if (cached !== undefined) return cached;
    const row = this.#read("= ?", client);
    // A search does not find a row whose name is damaged, but ends next to it. A resend must not run again then.
    if (row === undefined)
      for (const side of ["< ? order by client desc", "> ? order by client"]) this.#read(side, client);
    return row;
  }

  set(client: string, { last, results }: Session, at: number): void {
    this.#cache.set(client, { last, results, at });
    this.#unsaved.add(client);
  }

  /** Deletes some of the sessions that have not been used for {@link sessionMaxMs}. */
  expire(now: number): void {
    this.save();
    const { changes } = this.#sql
      .prepare(
        "delete from sessions where client in (select client from sessions where at < ? order by at, client limit +?)",
      )
      .run(now - sessionMaxMs, expiredMax);
    if (changes > 0) this.#cache.clear();
  }

  save(): void {
    for (const client of this.#unsaved) {
      const { last, results, at } = this.#cache.get(client)!;
      this.#sql
        .prepare("insert or replace into sessions values (?, ?, ?, ?, ?)")
        .run(client, last, results, at, checksumOf(client, last, results, at));
    }
    this.#unsaved.clear();
    if (this.#cache.size > cachedMax) this.#cache.clear();
  }

  reload(): void {
    this.#cache.clear();
    this.#unsaved.clear();
  }

  #read(condition: string, client: string): Row | undefined {
    const text = `select client, last, results, at, checksum from sessions where client ${condition} limit 1`;
    const row = this.#sql.prepare(text).get(client) as (Row & { client: string; checksum: number }) | undefined;
    if (row !== undefined && row.checksum !== checksumOf(row.client, row.last, row.results, row.at))
      throw new DamageError("a client session has a wrong checksum");
    return row;
  }
}
