/**
 * Keeps the file of a deleted queue before a tombstone or a merge empties it. The file may be a backup that an operator
 * has put back after a mistaken deletion, and may be the only one.
 */
import { readdirSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { fileTrouble } from "../../../peer/storage/file-trouble.ts";
import { removeFile } from "../../../peer/storage/remove-file.ts";
import { unusedPathOf } from "../../../peer/storage/whole-file.ts";
import { shellWord } from "../model/shell-word.ts";
import { isStore, storeOfQueue, titleOf } from "../model/store-name.ts";
import { fileNameOf } from "./file-names.ts";

/**
 * How the file of a deleted queue has come to be in its folder. It is also the suffix of the kept file.
 *
 * - `restored`: the folder knew of the deletion before it found the file, so someone has put it there. It is kept until
 *   an operator removes it.
 * - `stale`: the replica has probably just missed the deletion, because it was down or cut off. That is routine, so a
 *   folder keeps only the latest few of these.
 * - `superseded`: it is a copy of a store that has lost to another, and is kept until an operator removes it.
 */
export type DeletedFileKind = "restored" | "stale" | "superseded";

/** What the warning says about a kept file. */
export interface DeletedFile {
  readonly kind: DeletedFileKind;
  /** The number of its jobs, or of its keys. */
  readonly jobs: number;
  /** Whether the queue may have continued in its files. It then remembers the jobs as removed, and an import skips them. */
  readonly needsNewIds: boolean;
}

const staleFilesMax = 5;

/**
 * Whether a file that can't be set aside is given up. A queue that continues may depend on this replica, and the file
 * has probably just missed the deletion.
 */
export function isDispensable({ kind, needsNewIds }: DeletedFile): boolean {
  return kind === "stale" && needsNewIds;
}

/** The warning for a file that {@link isDispensable}, and is given up. */
export function unkeptFileMessage(queue: string, path: string, cause: Error): string {
  return `the queue ${JSON.stringify(queue)} was deleted, so the older jobs in ${path} are removed. That needs no action if the deletion was intended. The file could not be set aside first: ${fileTrouble(cause)}`;
}

/** Returns a free path for keeping a file, and deletes the stale files that make way for it. */
export function makePlaceFor(path: string, kind: DeletedFileKind): string {
  if (kind !== "stale") return unusedPathOf(`${path}.${kind}`);
  const [folder, place] = [dirname(path), `${path}.stale`];
  const others = readdirSync(folder)
    .filter((name) => /\.(?:queue|keys)\.stale$/.test(name) && name !== basename(place))
    .map((name) => join(folder, name))
    .map((other) => ({ other, keptAt: statSync(other, { throwIfNoEntry: false })?.ctimeMs ?? 0 }))
    .sort((one, another) => another.keptAt - one.keptAt);
  for (const { other } of others.slice(staleFilesMax - 1)) removeFile(other);
  removeFile(place);
  return place;
}

/**
 * The warning for a kept file. The export must run without seeds and peers, or it would read the running queue of that
 * name instead. It needs `--allow-incomplete` for a file that was one of several copies.
 */
export function keptFileMessage(queue: string, kept: string, { kind, jobs, needsNewIds }: DeletedFile): string {
  if (isStore(queue)) return keptStoreMessage(queue, kept, kind, jobs);
  const name = shellWord(queue);
  const content = jobs === 0 ? "its settings" : `${jobs} ${jobs === 1 ? "job" : "jobs"}`;
  const routine =
    kind === "stale"
      ? ` That needs no action if the deletion was intended, and only the latest ${staleFilesMax} such files are kept.`
      : "";
  const steps = [
    "mkdir -p -m 700 restore",
    `cp ${shellWord(kept)} restore/${shellWord(fileNameOf(queue))}`,
    `HEARSAY_SEEDS= HEARSAY_PEERS= hearsay queue export ${name} restore/jobs.jsonl --data-dir restore --allow-incomplete`,
    `hearsay queue import ${name} restore/jobs.jsonl${needsNewIds ? " --new-ids" : ""}`,
  ];
  return `the queue ${JSON.stringify(queue)} was deleted, so an older file with ${content} was set aside as ${kept}.${routine} To restore it, run this with the application's variables: ${steps.join(" && ")}`;
}

function keptStoreMessage(queue: string, kept: string, kind: DeletedFileKind, keys: number): string {
  const cause =
    kind === "superseded" ? "had two copies that had diverged, and continues from the other" : "was deleted";
  const steps = [
    "mkdir -p -m 700 restore",
    `cp ${shellWord(kept)} restore/${shellWord(fileNameOf(queue))}`,
    `HEARSAY_SEEDS= HEARSAY_PEERS= hearsay keys export ${shellWord(storeOfQueue(queue)!)} restore/keys.jsonl --data-dir restore --allow-incomplete`,
  ];
  return `${titleOf(queue)} ${cause}, so a file with ${keys} ${keys === 1 ? "key" : "keys"} was set aside as ${kept}. To read it, run: ${steps.join(" && ")}`;
}
