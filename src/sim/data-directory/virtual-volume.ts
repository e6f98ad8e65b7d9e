/** What a data directory contains in the simulator. It outlives the processes that use it. */
import type { PortChooser } from "../../durable/engine/port-of.ts";
import type { MemoryFile } from "../../durable/storage/memory-volume.ts";
import type { DirectoryLock, DirectoryProfile } from "../../peer/api/data-directory.ts";
import type { Contact } from "../../protocol/core/model/identity.ts";
import type { Entry } from "../../protocol/core/model/message.ts";
import type { VirtualPipe } from "./virtual-pipe.ts";

/** What the processes of a data directory have done on its disk. */
export type DiskEvent =
  /** A process has listed itself under this name. */
  | { readonly did: "enter"; readonly name: string }
  /** The lock has passed to the process of this name, or was released. */
  | { readonly did: "pass"; readonly from: string | undefined; readonly to: string | undefined }
  /** `open` takes a file's lock and reads it, `write` is an acknowledged write, and `delete` removes one file. */
  | { readonly did: "open" | "write" | "close" | "delete"; readonly queue: string };

/** The event loop of one process. */
export interface VolumeUser {
  /** Waits for a system call. It takes `takesMs` if disk time is simulated, and longer if the process is frozen. */
  systemCall(takesMs: number): Promise<void>;
  record?(event: DiskEvent): void;
}

/** A process's entry in the list of its directory. */
export interface ListedProcess {
  readonly contact: Contact;
  readonly maxPauseMs: number;
  /** Processes with different secrets can't become members of one network. */
  readonly secret: string;
  /** When the process started, by its machine's clock. The first process gives the directory its creation time. */
  readonly startedAt: number;
  readonly service?: string | undefined;
  /** An observer only looks, and records no profile. */
  readonly isObserver?: boolean | undefined;
}

/** One side of a connection to the socket of a process. */
export interface SocketClient {
  /** The process that requests the lock over this connection. Undefined once it has withdrawn the request. */
  asker?(): string | undefined;
  answer(): void;
  close(): void;
}

/** The socket of a process that runs. */
export interface ProcessSocket {
  accept(client: SocketClient): void;
  acceptPipe(dialed: VirtualPipe, from: Contact): void;
}

/** The content of a file. A process that has it open keeps it after it was deleted or replaced. */
export interface Inode {
  readonly chunks: Uint8Array[];
  /** How many of the chunks would survive a power loss. Default: all. */
  syncedChunks?: number;
}

/** The calls that wait for the disk. */
export type DiskCall = "open" | "sync";

/** One directory, with its lock, its process list, its sockets, its maps and the files of its queues. */
export class VirtualVolume {
  readonly path: string;
  /** How long it takes to sync or to read a file. */
  readonly syncMs: number;
  /** While this is set, writes fail with `ENOSPC`. An append leaves half of its bytes behind. */
  isFull = false;
  /**
   * What the log and the database can still write while the disk is full, because the replica has released its reserve.
   * At 0 that space is used up, or another program has taken it.
   */
  reserveBytes = 0;
  /** The size of the disk, as a replica is told it. Writes beyond it succeed, as they do with a real reserve. */
  capacityBytes: number = Number.POSITIVE_INFINITY;
  /** Makes a disk slow or broken: each call waits for the result, and fails if this throws. */
  declare beforeCall?: ((call: DiskCall, queue: string) => unknown) | undefined;
  /** The checker sets this to let the directory import the files of an earlier release. */
  declare localPort?: PortChooser["localPort"];
  isRetiring = false;
  /** See `DataDirectory.readCopies`. */
  copies: 1 | 2 | undefined;
  /** Undefined until a process has recorded it. */
  profile: DirectoryProfile | undefined;
  readonly processes = new Map<string, ListedProcess>();
  readonly sockets = new Map<string, ProcessSocket>();
  /** The files of release 2.0, by the name of their queue. The checker runs that release on the same volumes. */
  readonly files = new Map<string, Inode>();
  /** The log and the database, by their names. Replace a database's object to make a change of its bytes count. */
  readonly replicaFiles = new Map<string, MemoryFile>();
  /** The files that release 2.0 has set aside, and the notes of the migration. */
  readonly aside = new Map<string, Uint8Array>();
  /** The handle that created each queue's lock file. A lock file stays behind when its process is killed. */
  readonly fileLocks = new Map<string, object>();
  /** The newest stored entry of each key of the `latest` maps, and how often they were written. */
  readonly maps = new Map<string, Entry>();
  mapsVersion = 0;
  /** The lines of `hearsay.obliterated`, in which release 2.0 has recorded deletions. */
  obliterated: readonly string[] = [];
  /** See `DataDirectory.readId`. The first process that asks for it sets it. */
  id: string | undefined;
  #lock: DirectoryLock = { generation: "1", holder: undefined };

  constructor(path: string, syncMs: number) {
    this.path = path;
    this.syncMs = syncMs;
  }

  get lock(): DirectoryLock {
    return this.#lock;
  }

  /** Passes the lock with a compare-and-swap, which models the atomic rename of the real lock. */
  passLock({ generation, holder }: DirectoryLock, to: string | undefined): boolean {
    if (generation !== this.#lock.generation || holder !== this.#lock.holder) return false;
    this.#lock = { generation, holder: to };
    return true;
  }

  /** Like `rm -r`. Open connections and open files stay, but can no longer be found. */
  delete(): void {
    for (const part of [this.processes, this.sockets, this.files, this.aside, this.fileLocks, this.maps]) part.clear();
    this.replicaFiles.clear();
    this.obliterated = [];
    this.copies = undefined;
    this.profile = undefined;
    this.id = undefined;
    this.isRetiring = false;
    this.#lock = { generation: `${Number(this.#lock.generation) + 1}`, holder: undefined };
  }
}
