/** Lets a test reach the bytes of a queue's file in a virtual data directory, and make its disk fail. */
import { type ExtensionHooks, extensionKey } from "../../../src/api/extension.js";
import type { Peer, TestNetwork, TestPeerOptions } from "../../../src/index.js";
import { type LockedStorage, lockLostMessage } from "../../../src/queue/file/locked-storage.js";
import type { QueueFolder, StoredFile } from "../../../src/queue/file/queue-folder.js";

/** The disk under one queue's file. A test can fill, stall and damage it, or replace any of its methods. */
export class TestDisk {
  readonly path = "mail.queue";
  /** Empty if there is no file. */
  content = Buffer.alloc(0);
  aside: Buffer | undefined;
  isFull = false;
  appends = 0;
  /** Each write waits for this. */
  stall: () => unknown = () => {};
  /** The open file that has the lock. Undefined if there is no lock file. */
  owner: object | undefined;
  /** Whether the owner is a program outside the directory, such as a replica of release 1.2 with its own file. */
  isOwnerForeign = false;

  async open() {
    return this.content;
  }
  async append(bytes: Uint8Array) {
    await this.stall();
    this.appends++;
    this.content = Buffer.concat([this.content, this.isFull ? bytes.subarray(0, 20) : bytes]);
    this.#mustHaveRoom();
  }
  async replace(chunks: AsyncIterable<Uint8Array>) {
    const draft = [];
    for await (const chunk of chunks) {
      draft.push(chunk);
      await this.stall();
    }
    this.#mustHaveRoom();
    this.content = Buffer.concat(draft);
  }
  async setAside() {
    this.aside = this.content;
    return `${this.path}.damaged`;
  }
  async close() {}

  #mustHaveRoom() {
    if (this.isFull) throw Object.assign(new Error("no space"), { code: "ENOSPC" });
  }
}

/** A disk with this file, as after an operator has copied it into a new data directory. */
export const diskWith = (content: Buffer) => Object.assign(new TestDisk(), { content });

/** As with a real file, only the holder of the directory takes the lock, and it takes it from whoever has it. */
function fileOn(disk: TestDisk, isHolder: () => boolean): StoredFile & LockedStorage {
  let deletesOnClose = false;
  const isHeld = () => disk.owner === file;
  const isTaken = () => disk.isOwnerForeign && disk.owner !== undefined && !isHeld();
  const whileHeld = (write: () => Promise<void>) => (isHeld() ? write() : Promise.reject(new Error(lockLostMessage)));
  const file: StoredFile & LockedStorage = {
    path: disk.path,
    wasEmpty: false,
    peek: async () => (isTaken() ? disk.content : undefined),
    isHeld,
    isFree: () => isHolder() && !isTaken(),
    open() {
      if (!isHolder()) return Promise.reject(new Error(lockLostMessage));
      disk.owner = file;
      return disk.open();
    },
    append: (bytes) => whileHeld(() => disk.append(bytes)),
    replace: (chunks) => whileHeld(() => disk.replace(chunks)),
    setAside: () => disk.setAside(),
    deleteOnClose() {
      deletesOnClose = true;
    },
    close() {
      if (isHeld() && deletesOnClose) disk.content = Buffer.alloc(0);
      if (isHeld()) disk.owner = undefined;
      return disk.close();
    },
  };
  return file;
}

const directoriesByNetwork = new WeakMap<TestNetwork, Map<TestDisk, string>>();

/**
 * Starts a peer whose data directory keeps the files of these queues on these disks. Each disk belongs to one directory,
 * so a later peer with the same disks is a restart, or a second process of that machine.
 *
 * @param disks - by the name of the queue
 */
export function addPeerOn(network: TestNetwork, disks: Record<string, TestDisk>, options: TestPeerOptions = {}): Peer {
  const directories = directoriesByNetwork.getOrInsert(network, new Map());
  const dataDir = directories.getOrInsert(Object.values(disks)[0]!, `disk-${directories.size + 1}`);
  const peer = network.addPeer({ dataDir, ...options });
  const directory = (Reflect.get(peer, extensionKey) as ExtensionHooks).dataDirectory!;
  const folder: QueueFolder = Reflect.get(directory, "folder");
  const { queues, fileOf } = folder;
  const isHolder = () => directory.readLock().holder === directory.self;
  folder.queues = () => [
    ...queues.call(folder),
    ...Object.keys(disks).filter((name) => disks[name]!.content.length > 0),
  ];
  folder.fileOf = (name) => (Object.hasOwn(disks, name) ? fileOn(disks[name]!, isHolder) : fileOf.call(folder, name));
  return peer;
}
