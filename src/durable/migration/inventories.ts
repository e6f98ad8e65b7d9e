/**
 * Tells each directory what the old files of all running directories contain. An *inventory* describes the copies of one
 * directory, and is too large for gossip. So a replica announces only its version, and the others ask for it.
 */

import { crc32 } from "node:zlib";
import type { Runtime, View } from "../deployment/channel.ts";
import type { Host } from "../deployment/survey.ts";
import { titleOf } from "../queue/model/store-name.ts";
import { Contents } from "./contents.ts";
import { blankCopy, type Copy, copyOf, entriesOf, isCatalog, type Origin, type Tombstone } from "./copies.ts";
import type { Note, OldFolder } from "./old-folder.ts";
import type { PageOptions } from "./pages.ts";

/** A request that has no answer after this time is sent again. */
export const repeatMs = 500;

/** What one directory knows of the old files. */
export interface Inventory {
  /** Its copies of the names that it does not know to be imported, and of its catalogs. */
  readonly copies: readonly Copy[];
  readonly tombstones: readonly Tombstone[];
  readonly imported: readonly (readonly [name: string, Origin])[];
  readonly isOneOfSeveral: boolean;
}

/** The messages between the migrations of two directories. A page is followed by its bytes. */
export type Message =
  | { readonly type: "askInventory" }
  | { readonly type: "inventory"; readonly version: string; readonly inventory: Inventory }
  | { readonly type: "askClock"; readonly name: string; readonly transfer: string }
  | { readonly type: "clock"; readonly transfer: string; readonly now: number }
  | {
      readonly type: "askPage";
      readonly name: string;
      readonly transfer: string;
      readonly number: number;
      readonly options: PageOptions;
    }
  | { readonly type: "page"; readonly transfer: string; readonly number: number; readonly isLast: boolean }
  /** The transfer must begin again. */
  | { readonly type: "lost"; readonly transfer: string; readonly error?: string | undefined };

/** What the parts of a migration share. */
export interface Parts {
  readonly folder: OldFolder;
  readonly runtime: Runtime;
  /** Begins each ID. No other run of a replica has it. */
  readonly idPrefix: string;
  /** @param peer - may be this one */
  send(peer: string, message: Message, bytes?: Uint8Array): void;
  report(code: string, path: string, message: string): void;
  /** Asks for a review. */
  changed(): void;
  /** Runs a task in steps, between which the replica works. Tasks run one at a time, because each holds a whole file. */
  inSteps(task: Iterator<void>): void;
}

/** Reads one file. */
export function* readFile(folder: OldFolder, name: string): Generator<void, [Contents, fingerprint: string], void> {
  const source = folder.open(name);
  try {
    const fingerprint = `${source.size}-${crc32(source.read(0, Math.min(source.size, 1_024)))}`;
    return [yield* Contents.read(source, name), fingerprint];
  } finally {
    source.close();
  }
}

/** The inventory of this directory, and the latest ones of the others. */
export class Inventories {
  /** Undefined while the files are being read. */
  own: Inventory | undefined;
  /** Changes with {@link own}. The part before the last dot stays the same for a run of the replica. */
  version: string | undefined;
  /** Counts the changes of all inventories. */
  changes = 0;
  readonly #parts: Parts;
  readonly #notes = new Map<string, Note>();
  /** By process. */
  readonly #others = new Map<string, { readonly version: string; readonly inventory: Inventory }>();
  readonly #askedAt = new Map<string, number>();
  #copies: readonly Copy[] | undefined;
  #tombstones: readonly Tombstone[] = [];
  #isOneOfSeveral = false;
  #importedHere: ReadonlyMap<string, Origin> = new Map();
  #versions = 0;

  /** @throws the errors of the disk, if the directory can't be listed */
  constructor(parts: Parts) {
    const { folder } = parts;
    this.#parts = parts;
    for (const note of folder.notes()) this.#notes.set(note.name, { ...this.#notes.get(note.name), ...note });
    const names = folder.names().filter((name) => !this.#notes.get(name)?.isDone);
    this.#tombstones = folder.tombstones();
    this.#isOneOfSeveral = folder.isOneOfSeveral();
    if (names.length > 0) parts.inSteps(this.#read(names));
    else this.#publish([]);
  }

  /** Whether this directory has, or may have, a copy that is still needed. */
  get isPending(): boolean {
    return this.own?.copies.length !== 0;
  }

  /** The inventory of another replica, which may be outdated. Inventories only gain promises and imports. */
  of({ process, upgrade }: Host): Inventory | undefined {
    const known = this.#others.get(process);
    const runOf = (version = ""): string => version.slice(0, version.lastIndexOf("."));
    return runOf(known?.version) === runOf(upgrade?.inventory) ? known?.inventory : undefined;
  }

  /** Asks for the inventories that have changed. @returns whether any answer is outstanding */
  refresh({ others }: View): boolean {
    const now = this.#parts.runtime.monotonicMs();
    for (const known of [this.#others, this.#askedAt])
      for (const process of known.keys()) if (!others.some((host) => host.process === process)) known.delete(process);
    const numberOf = (version = ""): number => Number(version.split(".").at(-1));
    const outdated = others.filter(
      (host) =>
        host.upgrade?.inventory !== undefined &&
        (this.of(host) === undefined ||
          numberOf(this.#others.get(host.process)!.version) < numberOf(host.upgrade.inventory)),
    );
    for (const { peer, process } of outdated) {
      if (now < (this.#askedAt.get(process) ?? Number.NEGATIVE_INFINITY) + repeatMs) continue;
      this.#askedAt.set(process, now);
      this.#parts.send(peer, { type: "askInventory" });
    }
    return outdated.length > 0;
  }

  answer(peer: string): void {
    if (this.own !== undefined)
      this.#parts.send(peer, { type: "inventory", version: this.version!, inventory: this.own });
  }

  take({ process }: Host, { version, inventory }: Extract<Message, { type: "inventory" }>): void {
    this.#others.set(process, { version, inventory });
    this.#askedAt.delete(process);
    this.changes++;
  }

  /** Stores notes, and only then lets the others know of them. @throws the errors of the disk */
  note(notes: readonly Note[]): void {
    if (notes.length === 0) return;
    this.#parts.folder.addNotes(notes);
    for (const note of notes) this.#notes.set(note.name, { ...this.#notes.get(note.name), ...note });
    this.#publish(this.#copies);
  }

  /** Sets the imports that the replica's database has. */
  setImported(imported: ReadonlyMap<string, Origin>): void {
    if (imported.size === this.#importedHere.size) return;
    this.#importedHere = imported;
    this.#publish(this.#copies);
  }

  #publish(all: readonly Copy[] | undefined): void {
    if (all === undefined) return;
    const noted = this.#notes
      .values()
      .flatMap(({ name, origin }) => (origin === undefined ? [] : [[name, origin] as const]));
    this.#copies = all.filter(({ name }) => !this.#notes.get(name)?.isDone);
    this.own = {
      copies: this.#copies.map((copy) => ({ ...copy, promisedTo: this.#notes.get(copy.name)?.promisedTo })),
      tombstones: this.#tombstones,
      imported: [...new Map([...noted, ...this.#importedHere])],
      isOneOfSeveral: this.#isOneOfSeveral,
    };
    this.version = `${this.#parts.idPrefix}.${++this.#versions}`;
    this.changes++;
    this.#parts.changed();
  }

  *#read(names: readonly string[]): Generator<void, void, void> {
    const copies: Copy[] = [];
    for (const name of names) {
      for (const copy of yield* this.#describe(name)) copies.push(copy);
      yield;
    }
    this.#publish(copies);
  }

  *#describe(name: string): Generator<void, Copy[], void> {
    const { folder, report } = this.#parts;
    try {
      const [contents, fingerprint] = yield* readFile(folder, name);
      const copy = copyOf(name, contents, fingerprint);
      const path = folder.pathOf(name);
      if (copy.kind === "damaged")
        report(
          "file-damaged",
          path,
          `${path} is damaged. It still has ${copy.items} of the jobs or keys of ${titleOf(name)}, and any others must come from other data directories`,
        );
      return isCatalog(name) ? [copy, ...entriesOf(contents)] : [copy];
    } catch (cause) {
      const path = folder.pathOf(name);
      const error = `cannot read ${path}: ${(cause as Error).message}`;
      report("file-unusable", path, `${error}. Restart this process once that is repaired`);
      return [{ ...blankCopy(name, "unusable"), error }];
    }
  }
}
