/**
 * Keeps the queues of Redis's databases apart. The first database that uses a queue, whatever its number, gets the
 * queue's plain name, and a label of the queue records that. Each further one has its own queue, such as `db2/bull:mail`.
 *
 * So an application with one database has the same queues whichever that is. That includes the queues that release 1.2
 * has stored, which have no such label, because it ignored the database.
 *
 * Specification: docs/internals/protocol/formats.md, "Databases of BullMQ".
 */

import { type CommandOptions, databaseLabel, type Endpoint, isDatabaseLabel } from "../../durable/queue/internal.ts";
import { HearsayError } from "../../peer/api/errors.ts";
import type { Wait } from "../../peer/api/scheduling/waiting.ts";

type Labels = Readonly<Record<string, string>>;

/** Set if the queue was in use before it had a database, so that its jobs may be those of several. */
const inheritedLabel = "hearsay.inherited";
/** The jobs that may still run. A scheduler always has such a job. */
const undone = [{ state: "waiting" }, { state: "delayed" }, { state: "running" }, { state: "failed" }] as const;

/** The label can't change while the queue is open, so all objects of a process share what one has found. */
const searches = new WeakMap<Endpoint, Map<number, DatabaseSearch>>();

/** What precedes the plain name in that of a database's own queue. */
export function databasePrefixOf(db: number): string {
  return `db${db}/`;
}

/** Whether a label is one of these, and not part of BullMQ's metadata. */
export function isOwnLabel(name: string): boolean {
  return name === inheritedLabel || isDatabaseLabel(name);
}

/** Finds the queue that has the jobs of one database. */
export class DatabaseSearch {
  readonly #plain: Endpoint;
  readonly #db: number;
  readonly #waits = new Set<Wait<string>>();
  #running: AbortController | undefined;
  #found: string | undefined;

  /** @param plain - the queue with the plain name */
  static of(plain: Endpoint, db: number): DatabaseSearch {
    const byDb = searches.getOrInsertComputed(plain, () => new Map());
    return byDb.getOrInsertComputed(db, () => new DatabaseSearch(plain, db));
  }

  private constructor(plain: Endpoint, db: number) {
    this.#plain = plain;
    this.#db = db;
  }

  /** The name of the database's queue, if it is known. */
  get found(): string | undefined {
    return this.#found;
  }

  /**
   * The name of the database's queue. A database without one gets one. Concurrent calls share a search, and resolve in
   * their order.
   *
   * @param options - those of the call that needs the queue, which thus times out and is aborted as usual
   * @throws HearsayError as a rejection: `bad-option` if the plain queue may have jobs of this database and of another
   */
  find(owner: object, options: CommandOptions & { callName: string }): Promise<string> {
    return this.#plain.client.wait<string>(owner, options.callName, options, (wait) => {
      this.#waits.add(wait);
      if (this.#running === undefined) void this.#run();
      return () => {
        this.#waits.delete(wait);
        if (this.#waits.size > 0) return;
        this.#running?.abort();
        this.#running = undefined;
      };
    });
  }

  /** Whether no database has the plain queue yet. A read can then use it, without needing the replicas for a change. */
  async isUnassigned(owner: object, options: CommandOptions): Promise<boolean> {
    const labels = await this.#labels(owner, options);
    this.#found ??= this.#nameIn(labels);
    return labels[databaseLabel] === undefined;
  }

  async #run(): Promise<void> {
    const running = new AbortController();
    this.#running = running;
    const [outcome] = await Promise.allSettled([this.#found ?? this.#search(running.signal)]);
    if (outcome.status === "fulfilled") this.#found = outcome.value;
    if (this.#running !== running) return;
    this.#running = undefined;
    for (const wait of [...this.#waits]) {
      if (outcome.status === "fulfilled") wait.resolve(outcome.value);
      else wait.reject(outcome.reason);
    }
  }

  async #search(signal: AbortSignal): Promise<string> {
    const { client } = this.#plain;
    const options = { waitMs: Number.POSITIVE_INFINITY, signal };
    for (;;) {
      const [labels, { value: counts }] = await Promise.all([
        this.#labels(this, options),
        client.command(this, "count", { selections: [...undone] }, options),
      ]);
      const name = this.#nameIn(labels);
      if (name !== undefined) return name;
      const hasJobs = counts!.some((count) => count > 0);
      const first = labels[databaseLabel];
      if (first !== undefined && hasJobs && inheritedLabel in labels) throw this.#ambiguityError(first);
      const isInherited = hasJobs || Object.keys(labels).length > 0;
      const [key, others] =
        first === undefined ? [databaseLabel, isInherited ? { [inheritedLabel]: "1" } : {}] : [this.#ownLabel, {}];
      const added = { ...others, [key]: String(this.#db) };
      const { value } = await client.command(this, "configure", { labels: added, unlessLabel: key }, options);
      // Otherwise another process was first, perhaps with another database.
      if (!value!.existed.includes(key)) return this.#nameIn({ ...labels, ...added })!;
    }
  }

  async #labels(owner: object, options: CommandOptions): Promise<Labels> {
    return (await this.#plain.client.command(owner, "settings", {}, options)).value!.labels;
  }

  get #ownLabel(): string {
    return `${databaseLabel}.${this.#db}`;
  }

  #nameIn(labels: Labels): string | undefined {
    const { queue } = this.#plain.group;
    if (labels[databaseLabel] === String(this.#db)) return queue;
    return this.#ownLabel in labels ? databasePrefixOf(this.#db) + queue : undefined;
  }

  #ambiguityError(first: string): HearsayError {
    const { queue } = this.#plain.group;
    return new HearsayError(
      "bad-option",
      `the queue ${JSON.stringify(queue)} is opened with db ${this.#db}, but belongs to db ${first}. It is from a release ` +
        `that ignored the db, so its jobs may be those of either. If both are one queue, use db ${first} everywhere. ` +
        `Otherwise give db ${this.#db} its own prefix, or wait until the queue has only completed jobs and no schedulers`,
    );
  }
}
