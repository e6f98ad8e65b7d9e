/**
 * Keeps a shared map in a file, so that it survives a restart of all peers.
 *
 * Changes are appended. The file is rewritten at the start, and when it has doubled. It is replaced only if this
 * process has written it, or has just merged all its entries.
 *
 * A symbolic link is preserved, and its target is written.
 */
import { randomBytes } from "node:crypto";
import { type FileHandle, open, readFile, rename, stat } from "node:fs/promises";
import { pagesOf } from "../../protocol/core/maps/entry.ts";
import type { Entry } from "../../protocol/core/model/message.ts";
import { HearsayError } from "../api/errors.ts";
import type { SavedMap, Snapshot } from "../api/runner.ts";
import { whenUnlocked } from "../net/platform/file-locks.ts";
import { nextTurn } from "../net/platform/next-turn.ts";
import { fileTrouble } from "./file-trouble.ts";
import { type Body, frameOf, headOf, newBody, readSnapshot, writerBytes } from "./snapshot-format.ts";
import { damagedPathOf, explainSyncFailure, removeDrafts, targetOf, writeAll, writeWhole } from "./whole-file.ts";

/** The pause between two background saves. */
const pauseMs = 1_000;
/** Pause after a failed save. */
const troublePauseMs = 10_000;
/** A small file may grow by this much before it is rewritten. */
const growthMinBytes = 65_536;

/** The file as this process has last written it. */
interface Written {
  readonly head: Buffer;
  readonly body: Body;
  /** The size of the body at which the file is rewritten. */
  readonly bodyMaxBytes: number;
}

/** A file with the entries of one map. */
export class SnapshotFile implements Snapshot {
  readonly place: string;
  readonly #path: string;
  readonly #map: SavedMap;
  #unsaved = new Set<string>();
  #written: Written | undefined;
  /** The save under way, and the one after it. Each resolves with its failure, if any. */
  #saving: Promise<HearsayError | undefined> | undefined;
  #nextSave: Promise<HearsayError | undefined> | undefined;
  #onRead: (() => void) | undefined;
  #timer: NodeJS.Timeout | undefined;
  #pausedUntil = 0;
  #trouble: string | undefined;
  #isStopped = false;

  constructor(path: string, map: SavedMap) {
    this.place = targetOf(path);
    this.#path = path;
    this.#map = map;
  }

  open(): Promise<void> {
    return new Promise((resolve) => {
      this.#onRead = resolve;
      void this.#save().then(() => resolve());
    });
  }

  changed(key: string): void {
    this.#unsaved.add(key);
    this.#saveLater();
  }

  isUnsaved(key: string): boolean {
    return this.#written === undefined || this.#unsaved.has(key);
  }

  async flush(): Promise<void> {
    const failure = await this.#save();
    if (failure !== undefined) throw failure;
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }

  get #isSaved(): boolean {
    return this.#written !== undefined && this.#unsaved.size === 0;
  }

  #saveLater(): void {
    if (this.#saving !== undefined || this.#isStopped) return;
    this.#timer ??= setTimeout(() => this.#save(), Math.max(0, this.#pausedUntil - performance.now())).unref();
  }

  /** Saves all changes so far. Calls during one save share the next. */
  #save(): Promise<HearsayError | undefined> {
    if (this.#saving !== undefined) {
      this.#nextSave ??= this.#saving.then(() => {
        this.#nextSave = undefined;
        return this.#save();
      });
      return this.#nextSave;
    }
    if (this.#isSaved || this.#isStopped) return Promise.resolve(undefined);
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#saving = this.#write().then(
      () => this.#saved(undefined),
      (error: Error) => this.#saved(error instanceof HearsayError ? error : this.#failure("write", error)),
    );
    return this.#saving;
  }

  #saved(failure: HearsayError | undefined): HearsayError | undefined {
    // System error messages contain the temporary file's random name, so a repeated failure is recognized by its code.
    const trouble = (failure?.cause as NodeJS.ErrnoException | undefined)?.code ?? failure?.message;
    if (trouble !== this.#trouble)
      this.#map.report(
        failure ? "file-unusable" : "file-recovered",
        failure?.message ?? `${this.#path} can be written again`,
      );
    this.#trouble = trouble;
    this.#saving = undefined;
    this.#pausedUntil = performance.now() + (failure === undefined ? pauseMs : troublePauseMs);
    if (!this.#isSaved) this.#saveLater();
    return failure;
  }

  async #write(): Promise<void> {
    const written = this.#written;
    const file = written === undefined ? undefined : await this.#openOwn(written);
    if (file === undefined) await this.#read();
    const keys = this.#unsaved;
    this.#unsaved = new Set();
    const appends = file !== undefined && written!.body.bytes < written!.bodyMaxBytes;
    try {
      if (appends) this.#written = await this.#append(file, written!, keys).finally(() => file.close());
      else {
        await file?.close();
        // A stopped peer has not merged the entries that were read, so replacing the file would lose them.
        if (!this.#isStopped) this.#written = await this.#replace();
      }
    } catch (error) {
      for (const key of this.#unsaved) keys.add(key);
      this.#unsaved = keys;
      throw error;
    }
  }

  /** Opens the file if it is as this process has left it. Otherwise it must be read again, which reports any error. */
  async #openOwn({ head, body }: Written): Promise<FileHandle | undefined> {
    let file: FileHandle | undefined;
    try {
      file = await open(this.place, "r+");
      const { buffer } = await file.read(Buffer.alloc(head.length), 0, head.length, 0);
      if (buffer.equals(head) && (await file.stat()).size === head.length + body.bytes) return file;
    } catch {
      // The caller falls back to reading the file, which reports the error.
    }
    await file?.close();
    return undefined;
  }

  /** Merges the file's entries into the map. @throws HearsayError if the file must not be replaced */
  async #read(): Promise<void> {
    const bytes = await this.#bytes();
    const reading = bytes === undefined ? undefined : await readSnapshot(bytes, this.#map.name);
    if (reading?.type === "foreign") {
      throw new HearsayError("storage", `${this.#path} is not used, and stays as it is: ${reading.why}`);
    }
    if (reading?.type === "damaged") await this.#setAside();
    for (const page of reading?.type === "entries" ? pagesOf(reading.entries) : []) {
      this.#map.restore(page);
      await nextTurn();
    }
    this.#onRead?.();
    await removeDrafts(this.place);
  }

  async #bytes(): Promise<Buffer | undefined> {
    try {
      // A device or a pipe must be neither read nor replaced.
      if (!(await stat(this.place)).isFile()) throw new Error("it is not a regular file");
      return await whenUnlocked(() => readFile(this.place));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw this.#failure("read", error as Error);
    }
  }

  async #setAside(): Promise<void> {
    const aside = damagedPathOf(this.place);
    await whenUnlocked(() => rename(this.place, aside));
    this.#map.report(
      "file-damaged",
      `${this.#path} is damaged, or not a snapshot: it was renamed to ${aside}, and not used`,
    );
  }

  async #append(file: FileHandle, before: Written, keys: Iterable<string>): Promise<Written> {
    const body = { ...before.body, hash: before.body.hash.copy() };
    const head = await writePages(file, this.#map.name, body, pagesOf(this.#entriesOf(keys)));
    // Sync the body first, or after a power loss the header could refer to bytes that never reached the disk.
    await file.datasync().catch(explainSyncFailure);
    await writeAll(file, head, 0);
    await file.datasync().catch(explainSyncFailure);
    return { ...before, head, body };
  }

  async #replace(): Promise<Written> {
    let written!: Pick<Written, "head" | "body">;
    const fill = async (file: FileHandle): Promise<void> => {
      written = await fillSnapshot(file, this.#map.name, this.#map.all());
    };
    await writeWhole(this.place, fill, (draft) => rename(draft, this.place));
    const { bytes } = written.body;
    return { ...written, bodyMaxBytes: bytes + Math.max(bytes, growthMinBytes) };
  }

  *#entriesOf(keys: Iterable<string>): Iterable<Entry> {
    for (const key of keys) {
      const entry = this.#map.get(key);
      if (entry !== undefined) yield entry;
    }
  }

  #failure(action: "read" | "write", cause: Error): HearsayError {
    return new HearsayError("storage", `cannot ${action} ${this.#path}: ${fileTrouble(cause)}`, { cause });
  }
}

/** Writes a whole map file into an empty one. @throws the errors of Node.js as a rejection */
export async function fillSnapshot(
  file: FileHandle,
  map: string,
  entries: Iterable<Entry>,
): Promise<{ head: Buffer; body: Body }> {
  const body = newBody(randomBytes(writerBytes));
  let head = await writePages(file, map, body, pagesOf(entries));
  if (body.bytes === 0) head = await writePages(file, map, body, [[]]);
  await writeAll(file, head, 0);
  return { head, body };
}

/** Writes pages after the body. @returns the header that includes them */
async function writePages(file: FileHandle, map: string, body: Body, pages: Iterable<Entry[]>): Promise<Buffer> {
  const bodyAt = headOf(map, body, 0).length;
  for (const page of pages) {
    const position = bodyAt + body.bytes;
    await writeAll(file, frameOf(body, page), position);
  }
  return headOf(map, body, Math.floor(Date.now()));
}
