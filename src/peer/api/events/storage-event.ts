/** The event that reports trouble with files, with a data directory, or with the data of a queue or a map. */

/** What a `storage` event is about. Later releases may add codes. */
export type StorageCode =
  /** A file can't be read, written or closed. */
  | "file-unusable"
  /** A file can be written again. */
  | "file-recovered"
  /** A file has unreadable parts. */
  | "file-damaged"
  /**
   * Files were set aside, because their history has lost to another, or they hold a deleted queue. The message says
   * how to read them.
   */
  | "file-set-aside"
  /** The data directory can't be read or written. */
  | "directory-unusable"
  /** The data directory was deleted while in use, and has been created again. */
  | "directory-deleted"
  /** Another process of the data directory can't be reached. */
  | "process-unreachable"
  /** This process can't announce itself to a queue, because the shared maps are full. */
  | "queue-not-joined"
  /** A queue continues without a majority of its voters, or from a copy that may be outdated. */
  | "queue-recovered"
  /** This process's drain leaves a queue without a majority of its voters, although other processes still use it. */
  | "majority-lost"
  /** This process's drain ends a data directory that still votes, although a standby could take its vote. */
  | "seats-kept"
  /** A data directory that shares its queues with other machines was started without seeds or peers. */
  | "peers-missing"
  /** A data directory waits until all processes of an earlier release have stopped. */
  | "upgrade-waiting"
  /** Jobs are only in the memory of a process that may be about to end. */
  | "jobs-at-risk"
  /** Jobs were lost with their only replica. `lost` lists them. */
  | "jobs-lost"
  /** No running replica has the queue's earlier jobs. */
  | "jobs-missing"
  /** Jobs were set aside, because they may already have run. */
  | "jobs-doubtful"
  /** A full queue deletes its oldest completed or failed jobs. */
  | "jobs-evicted"
  /** Finished jobs may run again. `unsaved` lists them. */
  | "results-unsaved"
  /** A `schedule` call kept trying after its timeout, and was then refused. */
  | "schedule-not-stored"
  /** The leader can't compute the next run of a schedule. */
  | "schedule-stopped"
  /** A closing peer has lost writes to a shared map. `lost` lists the keys. */
  | "writes-lost";

/** Stored data needs attention, or a file can be used again. */
export interface StorageEvent {
  readonly type: "storage";
  /** Empty if the event is not about a file or a directory. */
  readonly path: string;
  /** A human-readable description of what is wrong. */
  readonly message: string;
  /**
   * The keys of a map, or the IDs of a queue's jobs, that are neither at another peer nor on disk. It may include jobs
   * that were in transit to another replica.
   */
  readonly lost?: { readonly map: string; readonly keys: readonly string[] };
  /** The jobs whose results no replica has saved, so they may run again. */
  readonly unsaved?: { readonly queue: string; readonly jobIds: readonly string[] };
  /** What the event is about. Match this, because the wording of `message` may change. */
  readonly code: StorageCode;
}

/** Emits a `storage` event. The function already knows which path the event is about. */
export type StorageReport = (code: StorageCode, message: string) => void;

/** The event as a line of a plain log. It includes the code, by which the manual lists causes and fixes. */
export function storageText({ message, code }: StorageEvent): string {
  return `${message} (${code})`;
}
