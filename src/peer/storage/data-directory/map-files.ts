/**
 * The stored `latest` maps of a data directory.
 *
 * Each save is a new file, which never changes, and the newest entry of a key wins whichever file has it. So the
 * processes need no lock, and any of them can replace some files by one that has their keys.
 *
 * Specification: docs/internals/protocol/formats.md, "Stored maps".
 */
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { readdir, readFile, rename, stat } from "node:fs/promises";
import { join } from "node:path";
import { isLater, nameOf, pagesOf } from "../../../protocol/core/maps/entry.ts";
import type { Entry } from "../../../protocol/core/model/message.ts";
import type { MapFolder, MapFolderUser } from "../../api/maps/map-folder.ts";
import { whenUnlocked } from "../../net/platform/file-locks.ts";
import { nextTurn } from "../../net/platform/next-turn.ts";
import { fileTrouble } from "../file-trouble.ts";
import { fillSnapshot } from "../snapshot-file.ts";
import { allMaps, readSnapshot } from "../snapshot-format.ts";
import { createFolder, damagedPathOf, writeWhole } from "../whole-file.ts";
import { createOnce, removeIfPossible } from "./layout.ts";
import { filesToMerge } from "./map-merging.ts";

const mapFile = /^[0-9a-f]{24}\.maps$/;
const draftFile = /\.dd[0-9a-f]{10}$/;
/** A temporary file that has not grown for this long was left by a killed process. */
const orphanedMs = 60_000;

/** The newest entry of each key in some files, by {@link nameOf}. */
class Newest {
  readonly entries = new Map<string, Entry>();
  /** The deleted keys for which one of the files has an older value. */
  readonly shadowed = new Set<string>();

  add(entry: Entry): void {
    const name = nameOf(entry);
    const other = this.entries.get(name);
    if (other === undefined || isLater(entry, other)) this.entries.set(name, entry);
    if (other !== undefined && (other.value === undefined) !== (entry.value === undefined)) this.shadowed.add(name);
  }
}

/** See {@link MapFolder}. */
export class MapFiles implements MapFolder {
  readonly path: string;
  readonly #user: MapFolderUser;
  /** The sizes of the files whose entries the user has. Only these may be merged. */
  readonly #known = new Map<string, number>();
  /** The damaged files that an observer has reported. */
  readonly #skipped = new Set<string>();
  #generation: string | undefined;
  #hasWritten = false;
  #merging: Promise<void> | undefined;
  /** Why the last merge has failed. The next one waits for a read, so that a full disk is not filled at each write. */
  #mergeTrouble: string | undefined;
  #mayMerge = true;
  #isClosed = false;

  constructor(directory: string, user: MapFolderUser) {
    this.path = join(directory, "hearsay.maps");
    this.#user = user;
  }

  async read(): Promise<void> {
    this.#mayMerge = true;
    await this.#read().catch(explain);
  }

  async write(entries: Iterable<Entry>): Promise<void> {
    await this.#prepare().catch(explain);
    await this.#add(entries).catch(explain);
    const isFirst = !this.#hasWritten;
    this.#hasWritten = true;
    this.#merging ??= this.#tidy(isFirst).finally(() => {
      this.#merging = undefined;
    });
    // Scripts and crash loops may end right after one write, and their files would pile up.
    if (isFirst) await this.#merging;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#merging;
  }

  async #read(): Promise<void> {
    await this.#checkGeneration();
    const files = await this.#newFiles();
    const newest = new Newest();
    const sizes = new Map<string, number>();
    for (const [name, bytes] of files) if (await this.#parse(name, bytes, newest)) sizes.set(name, bytes.length);
    for (const page of pagesOf(newest.entries.values())) {
      if (this.#isClosed) return;
      this.#user.restore(page);
      await nextTurn();
    }
    for (const [name, size] of sizes) this.#known.set(name, size);
  }

  /** The files that are not known yet. One that vanishes was merged into a newer one, so the folder is listed again. */
  async #newFiles(): Promise<Map<string, Buffer>> {
    const files = new Map<string, Buffer>();
    for (let missing: string | undefined, isComplete = false; !isComplete;) {
      const before = [...this.#known.keys()];
      const names = await this.#list();
      if (names.size === 0 && before.length > 0) this.#onLoss();
      for (const name of before) if (!names.has(name)) this.#known.delete(name);
      isComplete = true;
      for (const name of names) {
        if (this.#known.has(name) || this.#skipped.has(name) || files.has(name)) continue;
        const bytes = await this.#bytesOf(name);
        if (bytes === undefined && name === missing) throw new Error(`${name} is listed, but can't be found`);
        if (bytes === undefined) {
          [missing, isComplete] = [name, false];
          break;
        }
        files.set(name, bytes);
      }
    }
    return files;
  }

  /** A listing is not atomic. During a merge, it can miss both the new file and the old ones, so this takes two. */
  async #list(): Promise<Set<string>> {
    const first = await ifPresent(readdir(this.path));
    const second = first && (await ifPresent(readdir(this.path)));
    return new Set([...(first ?? []), ...(second ?? [])].filter((name) => mapFile.test(name)));
  }

  #bytesOf(name: string): Promise<Buffer | undefined> {
    return ifPresent(whenUnlocked(() => readFile(join(this.path, name))));
  }

  /** @returns false if the file is damaged. @throws Error as a rejection, if it has a later format */
  async #parse(name: string, bytes: Buffer, newest: Newest): Promise<boolean> {
    const reading = await readSnapshot(bytes, allMaps);
    if (reading.type === "foreign") throw new Error(`${name} stays as it is, because ${reading.why}`);
    if (reading.type === "damaged") await this.#setAside(name);
    for (const page of reading.type === "entries" ? pagesOf(reading.entries) : []) {
      for (const entry of page) newest.add(entry);
      await nextTurn();
    }
    return reading.type === "entries";
  }

  async #setAside(name: string): Promise<void> {
    const path = join(this.path, name);
    const damage = `${path} is damaged, so the maps may lack values or have older ones`;
    if (this.#known.delete(name)) this.#user.onLoss();
    if (this.#user.isObserver) {
      this.#skipped.add(name);
      this.#user.report("file-damaged", damage);
      return;
    }
    const aside = damagedPathOf(path);
    await ifPresent(whenUnlocked(() => rename(path, aside)));
    this.#user.report("file-damaged", `${damage}: it was renamed to ${aside}. Check them, or restore a backup`);
  }

  /**
   * Files also vanish in other processes' merges, so only a new generation shows that the folder was deleted.
   *
   * @returns whether the folder has a generation
   */
  async #checkGeneration(): Promise<boolean> {
    const generation = await ifPresent(readFile(join(this.path, "generation"), "utf8"));
    if (generation !== this.#generation && this.#known.size > 0) this.#onLoss();
    this.#generation = generation;
    return generation !== undefined;
  }

  #onLoss(): void {
    this.#known.clear();
    this.#user.onLoss();
  }

  /** The folder has its own `.gitignore`, because that of an existing directory is never changed. */
  async #prepare(): Promise<void> {
    if (await this.#checkGeneration()) return;
    await createFolder(this.path, 0o700);
    await createOnce(join(this.path, ".gitignore"), "*\n");
    await createOnce(join(this.path, "generation"), `${randomName()}\n`);
    await this.#checkGeneration();
  }

  /** Writes a new file. @param isWanted - asked when it is complete. @returns whether it was kept */
  async #add(entries: Iterable<Entry>, isWanted: () => boolean = () => true): Promise<boolean> {
    const name = `${randomName()}.maps`;
    const path = join(this.path, name);
    let size = 0;
    let isKept = false;
    await writeWhole(
      path,
      async (file) => {
        const { head, body } = await fillSnapshot(file, allMaps, entries);
        size = head.length + body.bytes;
      },
      async (draft) => {
        isKept = isWanted();
        if (isKept) await rename(draft, path);
      },
    );
    if (isKept) this.#known.set(name, size);
    return isKept;
  }

  /** Merges files if that is due, and removes those of killed processes. Never rejects. */
  async #tidy(isFirst: boolean): Promise<void> {
    const inputs = this.#mayMerge ? filesToMerge(this.#known) : [];
    try {
      if (isFirst || inputs.length > 0) await this.#removeOrphans();
      if (inputs.length === 0) return;
      await this.#merge(inputs);
      this.#mergeTrouble = undefined;
    } catch (error) {
      const trouble = (error as NodeJS.ErrnoException).code ?? (error as Error).message;
      if (trouble !== this.#mergeTrouble && !this.#isClosed)
        this.#user.report("file-unusable", `cannot merge the files in ${this.path}: ${fileTrouble(error as Error)}`);
      [this.#mergeTrouble, this.#mayMerge] = [trouble, false];
    }
  }

  /** Gives up if another process has merged one of the files first, or each would add its own copy of them. */
  async #merge(inputs: readonly string[]): Promise<void> {
    const listed = await this.#list();
    for (const name of inputs) if (!listed.has(name)) this.#known.delete(name);
    const newest = new Newest();
    for (const name of inputs) {
      const bytes = this.#isClosed || !listed.has(name) ? undefined : await this.#bytesOf(name);
      if (bytes === undefined || !(await this.#parse(name, bytes, newest))) return;
    }
    const paths = inputs.map((name) => join(this.path, name));
    const isWanted = (): boolean => !this.#isClosed && paths.every((path) => existsSync(path));
    if (!(await this.#add(this.#merged(newest, listed.size === inputs.length), isWanted))) return;
    for (const path of paths) removeIfPossible(path);
    for (const name of inputs) this.#known.delete(name);
  }

  /**
   * An expired tombstone is dropped only when no file has a value for its key. That includes the merged files, of which
   * a crash may leave any.
   */
  *#merged({ entries, shadowed }: Newest, hasAllFiles: boolean): Iterable<Entry> {
    for (const [name, entry] of entries) {
      if (this.#isClosed) return;
      const current = this.#user.current(entry);
      if (current !== undefined) yield current;
      else if (entry.value === undefined && (!hasAllFiles || shadowed.has(name))) yield entry;
    }
  }

  async #removeOrphans(): Promise<void> {
    for (const name of await readdir(this.path)) {
      const path = join(this.path, name);
      const stats = draftFile.test(name) ? await ifPresent(stat(path)) : undefined;
      if (stats !== undefined && Date.now() - stats.mtimeMs > orphanedMs) removeIfPossible(path);
    }
  }
}

function randomName(): string {
  return randomBytes(12).toString("hex");
}

/** Resolves with undefined if the file or its folder is missing. */
function ifPresent<Result>(call: Promise<Result>): Promise<Result | undefined> {
  return call.catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "ENOENT") throw error;
    return undefined;
  });
}

/** Rethrows a system error in plain words, with its code. */
function explain(cause: NodeJS.ErrnoException): never {
  throw Object.assign(new Error(fileTrouble(cause), { cause }), { code: cause.code });
}
