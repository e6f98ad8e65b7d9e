/** Lets a command read old files that are in no running directory, such as a backup. It takes no lock, and writes nothing. */
import type { ReplicaOptions, Runtime } from "../deployment/channel.ts";
import { Replica } from "../deployment/replica.ts";
import type { ServerContext, Service } from "../deployment/service.ts";
import type { ReplicationStatus } from "../deployment/status.ts";
import { MemoryVolume } from "../storage/memory-volume.ts";
import { type Copy, choiceAmong, choose, copyOf, isCatalog } from "./copies.ts";
import { readFile } from "./inventories.ts";
import { Migration } from "./migration.ts";
import { DiskOldFolder, type OldFolder } from "./old-folder.ts";
import { QueueFile } from "./queue-file.ts";

/** A file that has yet to be imported. */
export interface PendingFile extends Pick<Copy, "name" | "kind" | "error"> {
  readonly path: string;
  /** What its import would wait for if there were no other directory. See `Choice.wait`. */
  readonly wait?: string | undefined;
}

/** The old files in one folder. */
export class CopiedFiles {
  readonly #folder: DiskOldFolder;

  constructor(path: string) {
    this.#folder = new DiskOldFolder(path);
  }

  /** The queues and stores that have a file. A folder that can't be read has none, and its first use says why. */
  queues(): string[] {
    try {
      return this.#folder.names().filter((name) => !isCatalog(name));
    } catch {
      return [];
    }
  }

  pathOf(name: string): string {
    return this.#folder.pathOf(name);
  }

  /** 2 if the folder is a data directory that has shared its queues with others. */
  readCopies(): number | undefined {
    return this.#folder.isOneOfSeveral() ? 2 : undefined;
  }

  /** The network in which the files were written. Undefined if none says so, as in release 0.5. */
  async network(): Promise<string | undefined> {
    return this.queues()
      .values()
      .map((name) => this.#networkOf(name))
      .find(Boolean);
  }

  /** Reads the files that have yet to be imported, one at a time. */
  *pending(): Generator<PendingFile, void, void> {
    const folder = this.#folder;
    const settled = new Set(folder.notes().flatMap(({ name, isDone }) => (isDone ? name : [])));
    for (const name of this.queues().filter((name) => !settled.has(name))) {
      const path = this.pathOf(name);
      try {
        const steps = readFile(folder, name);
        let step = steps.next();
        while (!step.done) step = steps.next();
        const copy = copyOf(name, ...step.value);
        yield { name, path, kind: copy.kind, wait: choose([copy], folder.tombstones())?.wait };
      } catch (error) {
        yield { name, path, kind: "unusable", error: (error as Error).message };
      }
    }
  }

  /** A replica in memory that imports these names, each from its file as it is. */
  replica(
    names: readonly string[],
    services: readonly Service[],
    runtime: Runtime,
    options: ReplicaOptions,
  ): Migration {
    const refuse = (): never => {
      throw new Error("copied files are only read");
    };
    const folder: OldFolder = {
      names: () => [...names],
      pathOf: (name) => this.pathOf(name),
      open: (name) => this.#folder.open(name),
      tombstones: () => [],
      isOneOfSeveral: () => false,
      notes: () => [],
      addNotes: refuse,
      putAway: refuse,
    };
    const shown = services.map(
      (service): Service => ({
        ...service,
        createServer(machine, context) {
          const replication = (): ReplicationStatus =>
            withOldVoters(context.replication(), migration.inspected?.get(context.resource.name));
          return service.createServer(
            machine,
            Object.create(context, { replication: { value: replication } }) as ServerContext,
          );
        },
      }),
    );
    const volume = new MemoryVolume({ path: "", files: new Map() });
    const migration: Migration = new Migration(
      { ...options, folder },
      shown,
      runtime,
      (gated, filtered) => new Replica(volume, gated, filtered, options),
    );
    return migration;
  }

  #networkOf(name: string): string | undefined {
    try {
      const source = this.#folder.open(name);
      try {
        return new QueueFile(source).identity.network;
      } finally {
        source.close();
      }
    } catch {
      // The file is reported when it is read.
      return undefined;
    }
  }
}

/** A file that was one of several may lack calls. It shows as a replica without its majority, which an export refuses. */
function withOldVoters(status: ReplicationStatus, copy: Copy | undefined): ReplicationStatus {
  if (copy === undefined || choiceAmong([copy]).wait === undefined) return status;
  const listed = copy.list.voters.map(({ id, address }) => ({ id, address, isPresent: id === copy.id }));
  const unnamed = Array.from({ length: copy.replicaCount - listed.length }, (_, at) => ({
    id: "",
    address: "",
    isPresent: at + listed.length === 0,
  }));
  return {
    ...status,
    voting: { voters: [...listed, ...unnamed], needsMajority: true, hasMajority: false, failuresTolerated: 0 },
  };
}
