/**
 * The queues' files in a virtual data directory. They mirror `DiskFolder` and `DiskFile`. This file is part of
 * `import "hearsay"`, so it imports only types from the queues.
 */
import type { LockedStorage } from "../../durable/queue/file/locked-storage.ts";
import type { QueueFolder, StoredFile } from "../../durable/queue/file/queue-folder.ts";
import type { DiskCall, Inode, VirtualVolume, VolumeUser } from "./virtual-volume.ts";

const lockLostMessage = "another process has taken it over";

/** The volume's queue folder, as seen by the process named `self`. */
export function virtualFolder(volume: VirtualVolume, self: string, user: VolumeUser): QueueFolder {
  return {
    queues: () => [...volume.files.keys()],
    fileOf: (queue) => new VirtualQueueFile(volume, self, user, queue),
    readCopies: () => volume.copies,
    writeCopies(copies) {
      volume.copies = copies;
    },
    obliterated: {
      read: () => volume.obliterated,
      write(names) {
        volume.obliterated = names;
      },
    },
  };
}

/** Each system call yields, so a kill or a freeze can come between any two. */
class VirtualQueueFile implements LockedStorage, StoredFile {
  readonly path: string;
  wasEmpty = false;
  readonly #volume: VirtualVolume;
  readonly #self: string;
  readonly #user: VolumeUser;
  readonly #queue: string;
  #isOpen = false;
  #deletesOnClose = false;
  #inode: Inode | undefined;

  constructor(volume: VirtualVolume, self: string, user: VolumeUser, queue: string) {
    this.path = `${volume.path}/${queue}.queue`;
    this.#volume = volume;
    this.#self = self;
    this.#user = user;
    this.#queue = queue;
  }

  /** Always undefined. Only the directory's holder locks these files, so no process ever waits for a file's lock. */
  async peek(): Promise<undefined> {
    return undefined;
  }

  isHeld(): boolean {
    return this.#volume.fileLocks.get(this.#queue) === this;
  }

  isFree(): boolean {
    return this.#volume.lock.holder === this.#self;
  }

  isGone(): boolean {
    return this.#inode !== undefined && this.#inode !== this.#volume.files.get(this.#queue);
  }

  deleteOnClose(): void {
    this.#deletesOnClose = true;
  }

  async open(): Promise<Uint8Array> {
    await this.close();
    if (!this.isFree()) throw new Error(lockLostMessage);
    this.#volume.fileLocks.set(this.#queue, this);
    this.#isOpen = true;
    this.#record("open");
    return await this.#read();
  }

  async append(bytes: Uint8Array): Promise<void> {
    const inode = this.#inode!;
    await this.#call("append", 1);
    this.#cache(inode, bytes);
    await this.#flush(inode, this.#user.systemCall(this.#volume.syncMs));
  }

  write(bytes: Uint8Array): void {
    this.#checkKept();
    this.#cache(this.#inode!, bytes);
  }

  sync(): Promise<void> {
    return this.#flush(this.#inode!, this.#call("sync", this.#volume.syncMs));
  }

  async replace(source: AsyncIterable<Uint8Array>): Promise<void> {
    this.#checkLock();
    const draft: Inode = { chunks: [] };
    for await (const chunk of source) {
      await this.#call("replace", 1);
      this.#checkSpace();
      draft.chunks.push(Uint8Array.from(chunk));
    }
    await this.#user.systemCall(this.#volume.syncMs);
    this.#inode = undefined;
    this.#checkLock();
    this.#volume.files.set(this.#queue, draft);
    this.#record("write");
    await this.#user.systemCall(1);
    this.#inode = this.#volume.files.get(this.#queue);
    if (this.#inode === undefined) throw Object.assign(new Error("no such file or directory"), { code: "ENOENT" });
  }

  async setAside(): Promise<string> {
    this.#checkSpace();
    return await this.keepDeleted("damaged");
  }

  async keepDeleted(kind: string): Promise<string> {
    await this.#volume.beforeCall?.("set-aside", this.#queue);
    this.#volume.aside.set(`${this.#queue}.queue.${kind}`, this.#content);
    return `${this.path}.${kind}`;
  }

  async close(): Promise<void> {
    if (this.#deletesOnClose && this.isHeld()) {
      await this.#user.systemCall(1);
      if (this.isHeld() && this.#volume.files.delete(this.#queue)) this.#record("delete");
    }
    if (this.isHeld()) this.#volume.fileLocks.delete(this.#queue);
    if (this.#isOpen) this.#record("close");
    this.#isOpen = false;
    this.#inode = undefined;
    await this.#user.systemCall(1);
  }

  async #read(): Promise<Uint8Array> {
    await this.#call("open", 1);
    const content = this.#content;
    this.wasEmpty = content.length === 0 && this.#volume.files.has(this.#queue);
    await this.#user.systemCall(this.#volume.syncMs);
    return content;
  }

  get #content(): Uint8Array {
    return Buffer.concat(this.#volume.files.get(this.#queue)?.chunks ?? []);
  }

  #call(call: DiskCall, takesMs: number): Promise<void> {
    const { beforeCall } = this.#volume;
    if (beforeCall === undefined) return this.#user.systemCall(takesMs);
    return Promise.try(beforeCall, call, this.#queue).then(() => this.#user.systemCall(takesMs));
  }

  /** Appends to the page cache, where the bytes survive the end of the process, but not a power loss. */
  #cache(inode: Inode, bytes: Uint8Array): void {
    inode.syncedChunks ??= inode.chunks.length;
    inode.chunks.push(Uint8Array.from(this.#volume.isFull ? bytes.subarray(0, bytes.length >> 1) : bytes));
    this.#checkSpace();
  }

  /** A sync covers only what was written before it began. */
  async #flush(inode: Inode, syncing: Promise<void>): Promise<void> {
    const { length } = inode.chunks;
    await syncing;
    inode.syncedChunks = Math.max(inode.syncedChunks ?? length, length);
    this.#checkKept();
    this.#record("write");
  }

  #checkKept(): void {
    this.#checkLock();
    if (this.isGone()) throw new Error("it was deleted or replaced");
  }

  #record(did: "open" | "write" | "close" | "delete"): void {
    this.#user.record?.({ did, queue: this.#queue });
  }

  #checkLock(): void {
    if (!this.isHeld()) throw new Error(lockLostMessage);
  }

  #checkSpace(): void {
    if (this.#volume.isFull) throw Object.assign(new Error("no space left on device"), { code: "ENOSPC" });
  }
}
