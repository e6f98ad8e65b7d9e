/**
 * On Redis, one queue name on two servers is two queues. Hearsay can't name a queue after its server, because one server
 * has different addresses on different machines, and an address changes while the jobs must stay. So two servers for
 * one queue are refused where they can't be explained that way: within a process, and among the running processes of a
 * data directory. Otherwise their workers would run each other's jobs.
 */
import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { DataDirectory } from "../../peer/api/data-directory.ts";
import { HearsayError } from "../../peer/api/errors.ts";
import type { ExtensionHooks } from "../../peer/api/extension.ts";
import { ProcessList } from "../../peer/storage/data-directory/processes.ts";
import type { RedisAddress } from "./redis-address.ts";

/** An application may make a queue for each customer. Beyond this many, the one that was opened first is forgotten. */
const queuesMax = 10_000;
/** Follows the name of a process in the name of its folder of claims. */
const claimsSuffix = ".bullmq";

/**
 * The Redis servers with which each queue was first opened, by storage location, database and queue. A closed queue
 * counts too, because its jobs are still there.
 */
const serversByStore = new WeakMap<object, Map<string, readonly string[]>>();
const claimsByDirectory = new WeakMap<DataDirectory, ServerClaims>();

/**
 * Compares the server of a queue within this process. A connection that names none goes with any.
 *
 * @param store - stands for the place where the queues are kept
 * @throws HearsayError `bad-option` if the queue has been opened with another server
 */
export function checkServer(store: object, queue: string, { db, servers }: RedisAddress): void {
  if (servers.length === 0) return;
  const known = serversByStore.getOrInsertComputed(store, () => new Map());
  const first = known.getOrInsert(`${db} ${queue}`, servers);
  if (!overlap(first, servers)) throw twoServersError(queue, first[0]!, servers[0]!);
  if (known.size > queuesMax) known.delete(known.keys().next().value!);
}

/**
 * Compares the server of a queue with those of the other running processes of the peer's data directory.
 *
 * @returns undefined if the queue may be opened at once, and otherwise a promise that resolves when it may
 * @throws HearsayError as a rejection: `bad-option` if a running process has opened the queue with another server
 */
export function claimServer(hooks: ExtensionHooks, queue: string, address: RedisAddress): Promise<void> | undefined {
  const directory = hooks.dataDirectory;
  if (directory === undefined || address.servers.length === 0) return undefined;
  return claimsByDirectory
    .getOrInsertComputed(directory, () => new ServerClaims(directory, hooks))
    .claim(queue, address);
}

/** Another process's claim, which names other servers than ours. */
interface Rival {
  readonly process: string;
  readonly servers: readonly string[];
}

/**
 * The claims of one process. A claim is a file with the servers of one queue, and counts only while its process runs.
 * Files are used instead of messages, so that a stalled process neither delays a start nor loses its claims.
 */
class ServerClaims {
  readonly #hooks: ExtensionHooks;
  readonly #self: string;
  readonly #processes: ProcessList;
  /**
   * The outcome of each claim, by the name of its file. A refusal is final: BullMQ's workers retry, and would otherwise
   * take over the other application's jobs as soon as it restarts.
   */
  readonly #outcomes = new Map<string, Promise<void> | undefined>();

  constructor({ path, self }: DataDirectory, hooks: ExtensionHooks) {
    this.#hooks = hooks;
    this.#self = self;
    this.#processes = new ProcessList(path);
  }

  claim(queue: string, { db, servers }: RedisAddress): Promise<void> | undefined {
    const file = createHash("sha256").update(`${db} ${queue}`).digest("hex").slice(0, 32);
    if (this.#outcomes.has(file)) return this.#outcomes.get(file);
    // The directory of a test network is not on the disk.
    if (this.#processes.entryOf(this.#self) === undefined) return undefined;
    if (this.#outcomes.size === 0) this.#hooks.schedule.whenEnded(() => this.#remove(this.#self));
    const outcome = this.#outcomes.getOrInsert(file, this.#attempt(queue, file, servers));
    if (this.#outcomes.size > queuesMax) {
      const oldest = this.#outcomes.keys().next().value!;
      this.#outcomes.delete(oldest);
      this.#remove(this.#self, oldest);
    }
    return outcome;
  }

  /**
   * Writes the claim and then looks for rivals, so of two processes that start together, at least one finds the other.
   * A process that finds one withdraws its claim before it decides. If both do, the last to withdraw finds no rival
   * any more, and wins.
   *
   * @param ended - former rivals that no longer run
   */
  #attempt(queue: string, file: string, servers: readonly string[], ended: string[] = []): Promise<void> | undefined {
    if (this.#hooks.schedule.isEnded) return undefined;
    const findRivals = () => this.#rivals(file, servers).filter(({ process }) => !ended.includes(process));
    let rivals: Rival[];
    try {
      rivals = findRivals();
      if (rivals.length === 0) {
        mkdirSync(this.#pathOf(this.#self), { recursive: true, mode: 0o700 });
        writeFileSync(this.#pathOf(this.#self, file), JSON.stringify(servers), { mode: 0o600 });
        if (findRivals().length === 0) return undefined;
        this.#remove(this.#self, file);
        rivals = findRivals();
      }
    } catch (error) {
      // A worker must be able to start on a full disk, because finishing jobs is what frees space.
      const what = `can't compare the Redis server of the queue ${JSON.stringify(queue)} with those of other processes`;
      this.#hooks.warn(`${what}: ${(error as Error).message}`);
      return undefined;
    }
    const names = rivals.map(({ process }) => process);
    return this.#processes.running(names).then(([running]) => {
      const rival = rivals.find(({ process }) => process === running?.name);
      if (rival !== undefined)
        throw twoServersError(queue, `${rival.servers[0]} (by the running process ${running!.pid})`, servers[0]!);
      return this.#attempt(queue, file, servers, [...ended, ...names]);
    });
  }

  /** The rivals may have ended. The claims of processes that are no longer listed are removed. */
  #rivals(file: string, own: readonly string[]): Rival[] {
    const folders = readdirSync(this.#processes.folder).filter((name) => name.endsWith(claimsSuffix));
    const listed = new Set(this.#processes.names());
    return folders.flatMap((folder) => {
      const process = folder.slice(0, -claimsSuffix.length);
      if (process === this.#self) return [];
      if (!listed.has(process)) this.#remove(process);
      const servers = listed.has(process) ? this.#read(process, file) : [];
      return servers.length === 0 || overlap(servers, own) ? [] : [{ process, servers }];
    });
  }

  #read(process: string, file: string): readonly string[] {
    try {
      return [...JSON.parse(readFileSync(this.#pathOf(process, file), "utf8"))];
    } catch {
      // The process has no such claim, or is just writing it, and will then find ours.
      return [];
    }
  }

  /** Removes one claim of a process, or all of them. */
  #remove(process: string, file?: string): void {
    try {
      rmSync(this.#pathOf(process, file), { recursive: true, force: true });
    } catch {
      // A claim that stays no longer counts once its process is unlisted.
    }
  }

  #pathOf(process: string, file = ""): string {
    return join(this.#processes.folder, process + claimsSuffix, file);
  }
}

function overlap(one: readonly string[], other: readonly string[]): boolean {
  return one.some((server) => other.includes(server));
}

function twoServersError(queue: string, first: string, second: string): HearsayError {
  return new HearsayError(
    "bad-option",
    `the queue ${JSON.stringify(queue)} is opened with two Redis servers, ${first} and ${second}, but Hearsay would ` +
      "keep the jobs of both in one queue. Give each its own prefix, or if they are one queue, pass " +
      "connection: {}, with its db if it has one",
  );
}
