/**
 * The folders of BullMQ's factories, in virtual time.
 *
 * A factory's `dataDir` is on the real disk even in a test network, where virtual time does not wait for I/O. So each
 * build is patched to keep the queues' files in memory. What a factory reads and writes synchronously, such as its marks,
 * stays in a real temporary folder.
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Peer } from "../../../src/api/peer.js";
import type { QueueFolder, StoredFile } from "../../../src/queue/file/queue-folder.js";
import type { Edit } from "../edits.js";

/** The property of a peer that the patched code calls. */
const hook = "storyFolder";

/** Lets a peer change each folder that is opened for it. */
export const folderEdit: Edit = {
  file: "src/queue/entry/file-storage.ts",
  from: "return new DiskFolder(path, {",
  to: `return ((...all) => (peer.${hook} ?? Object)(new DiskFolder(...all)))(path, {`,
};

type Files = Map<string, Uint8Array[]>;

/** The folders of one story, by the name of their machine. */
export class FactoryFolders {
  readonly #root: string;
  readonly #files = new Map<string, Files>();

  /** @param parent - an existing folder for temporary files */
  constructor(parent: string) {
    this.#root = mkdtempSync(join(parent, "story-"));
  }

  /**
   * Gives a peer the folder of its machine.
   *
   * @param isRunning - false once the process has ended, after which nothing that it does reaches the disk
   * @returns the factory's `dataDir`
   */
  mount(peer: Peer, machine: string, isRunning: () => boolean): string {
    const files: Files = this.#files.get(machine) ?? new Map();
    this.#files.set(machine, files);
    const inMemory: Pick<QueueFolder, "queues" | "fileOf"> = {
      queues: () => [...files.keys()],
      fileOf: (queue) => fileIn(files, queue, `${machine}/${queue}.queue`, isRunning),
    };
    Object.defineProperty(peer, hook, { value: (folder: QueueFolder) => Object.assign(folder, inMemory) });
    const path = join(this.#root, machine);
    mkdirSync(path, { recursive: true });
    return path;
  }

  remove(): void {
    rmSync(this.#root, { recursive: true });
  }
}

/** Each write is durable at once. The file has no lock, because a story runs one process on each folder. */
function fileIn(files: Files, queue: string, path: string, isRunning: () => boolean): StoredFile {
  let deletesOnClose = false;
  return {
    path,
    open: async () => Buffer.concat(files.get(queue) ?? []),
    async append(bytes) {
      if (isRunning()) files.set(queue, [...(files.get(queue) ?? []), Uint8Array.from(bytes)]);
    },
    async replace(chunks) {
      const draft: Uint8Array[] = [];
      for await (const chunk of chunks) draft.push(Uint8Array.from(chunk));
      if (isRunning()) files.set(queue, draft);
    },
    setAside: async () => `${path}.damaged`,
    deleteOnClose() {
      deletesOnClose = true;
    },
    async close() {
      if (deletesOnClose && isRunning()) files.delete(queue);
    },
  };
}
