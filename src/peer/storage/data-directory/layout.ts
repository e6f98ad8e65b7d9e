/** Creates a data directory, and decides whether this process may use it. */

import { randomUUID } from "node:crypto";
import { existsSync, readdirSync, statSync, unlinkSync, writeFileSync } from "node:fs";
import { link } from "node:fs/promises";
import { dirname, join } from "node:path";
import { HearsayError } from "../../api/errors.ts";
import { readTextFile } from "../../net/platform/text-file.ts";
import { fileTrouble } from "../file-trouble.ts";
import { createFolder, writeWhole } from "../whole-file.ts";
import { gitIgnore, updateGitIgnore } from "./git-ignore.ts";
import { UnfitFolderError } from "./unfit-folder.ts";

/** The format of a directory whose queues and stores are in a log and a database. Until then it has format 1. */
export const fencedFormat = 2;

type Part = "manifest" | "profile" | "secret" | "processes" | "lock" | "olderLock" | "stored" | "copies";

/** The paths in a data directory, apart from those of its queues and stores. */
export function layoutOf(directory: string): Readonly<Record<Part, string>> {
  return {
    manifest: join(directory, "hearsay.json"),
    profile: join(directory, "hearsay.profile"),
    secret: join(directory, "secret"),
    processes: join(directory, "processes"),
    lock: join(directory, "hearsay.lock"),
    olderLock: join(directory, "holder"),
    stored: join(directory, "hearsay.stored"),
    copies: join(directory, "hearsay.copies"),
  };
}

/** Whether a peer has used this directory as its `dataDir`. */
export function isDataDirectory(directory: string): boolean {
  return existsSync(layoutOf(directory).manifest);
}

/** The error for a data directory that can't be used. Errors of the API are passed on. */
export function directoryError(directory: string, cause: unknown): HearsayError {
  if (cause instanceof HearsayError) return cause;
  const trouble = fileTrouble(cause as Error) + ownerAdvice(directory, cause as Error);
  return new HearsayError("storage", `cannot use the data directory ${directory}: ${trouble}`, { cause });
}

/**
 * Advice for a permission error that is caused by the directory's owner. That is common: Docker creates the missing
 * folder of a bind mount as root, and a service can't create its own folder in /var/lib.
 */
function ownerAdvice(directory: string, { code }: NodeJS.ErrnoException): string {
  if (code !== "EACCES") return "";
  let nearest = directory;
  while (ownerOf(nearest) === undefined && nearest !== dirname(nearest)) nearest = dirname(nearest);
  const [owner, user] = [ownerOf(nearest), currentUser()];
  if (user === undefined || owner === undefined || owner === user) return "";
  const remedy = `${nearest === directory ? "" : "create the directory, and "}run chown ${user} on it`;
  return `, because ${nearest} belongs to the user with the ID ${owner}, and this process runs as ${user}: ${remedy}. For a bind mount, do that on the host`;
}

/**
 * Creates what is missing.
 *
 * @param network - the network of a new directory
 * @param warn - gets a problem that does not keep the directory from working
 * @param isLocal - whether the peer joins no network, and so can meet no process of an earlier release
 * @returns the network of the directory
 * @throws Error as a rejection, which says what is wrong
 */
export async function prepareDirectory(
  directory: string,
  network: string,
  warn: (message: string) => void,
  isLocal = false,
): Promise<string> {
  const { manifest, secret, processes } = layoutOf(directory);
  // Kubernetes and Docker give a volume to root, and let the application's user write in it.
  mustOwn(directory, "it", true);
  for (const path of [manifest, secret, processes]) mustOwn(path, path, false);
  await createFolder(directory, 0o700);
  // Watchers such as nodemon restart an application whenever a JSON file changes, so this one gets its final format at once.
  const needsNoUpgrade = isLocal && readdirSync(directory).length === 0;
  // The directory works without `.gitignore`. If the next writes fail too, their error is the one that matters.
  const ignorePath = join(directory, ".gitignore");
  const failure = await createOnce(ignorePath, gitIgnore)
    .then(() => updateGitIgnore(ignorePath))
    .catch((error: Error) => error);
  // A manifest that is written again must not let an older release back in.
  const format = needsNoUpgrade || existsSync(layoutOf(directory).lock) ? fencedFormat : 1;
  await createOnce(manifest, `${JSON.stringify({ format, network })}\n`);
  const stored = await networkOfDirectory(directory);
  await createFolder(processes, 0o700);
  if (failure) {
    warn(
      `can't write a .gitignore into the data directory ${directory}: ${failure.message}. If the directory is in a repository, keep it out of Git yourself, because it has the secret and the jobs`,
    );
  }
  return stored;
}

/** Writes a file, unless it exists. If several processes try at the same time, the first one's content wins. */
export async function createOnce(path: string, content: string): Promise<void> {
  if (existsSync(path)) return;
  try {
    await writeWhole(path, content, (draft) => link(draft, path));
  } catch (error) {
    const { code, syscall } = error as NodeJS.ErrnoException;
    if (code === "EEXIST") return;
    // File systems without sockets, such as FAT, often have no links either, and so fail here first.
    throw syscall === "link" ? explainRefusal(dirname(path), "hard links", error as Error) : error;
  }
}

/**
 * The error to throw when a folder has refused a socket or a link. If it refuses a plain file too, as on a full disk, the
 * original error names the cause.
 */
export function explainRefusal(folder: string, refused: "Unix sockets" | "hard links", error: Error): Error {
  const trial = join(folder, `${randomUUID()}.draft`);
  try {
    writeFileSync(trial, "\n", { mode: 0o600 });
    return new UnfitFolderError(refused, error);
  } catch {
    return error;
  } finally {
    removeIfPossible(trial);
  }
}

/** Deletes a file that does no harm if it stays. It never throws, so it can't cut a clean-up short. */
export function removeIfPossible(path: string): void {
  try {
    unlinkSync(path);
  } catch {
    // The file stays, or was not there.
  }
}

/**
 * Throws if a path belongs to another user. Files are accessible only to their owner, so if root used another user's
 * directory, that user would be locked out.
 */
export function mustOwn(path: string, subject: string, mayBeRoots: boolean): void {
  const owner = ownerOf(path);
  const user = owner === undefined ? undefined : currentUser();
  if (user === undefined || owner === user || (owner === 0 && mayBeRoots)) return;
  throw new Error(
    `${subject} belongs to the user with the ID ${owner}, and this process runs as ${user}: run it as that user, or change the owner with chown -R`,
  );
}

/**
 * Whether a folder exists, and its application presumably runs as this process's user. A volume that belongs to root
 * and that others may write to is meant for one of them.
 */
export function isOwnFolder(directory: string): boolean {
  const [owner, user] = [ownerOf(directory), currentUser()];
  if (owner === undefined || user === undefined) return owner !== undefined;
  if (user !== 0) return owner === user || owner === 0;
  return owner === 0 && ((statSync(directory, { throwIfNoEntry: false })?.mode ?? 0) & 0o022) === 0;
}

function ownerOf(path: string): number | undefined {
  try {
    return statSync(path).uid;
  } catch {
    // The path is missing, or its first use reports the error.
    return undefined;
  }
}

function currentUser(): number | undefined {
  try {
    return process.geteuid?.();
  } catch {
    // Deno needs --allow-sys for it.
    return undefined;
  }
}

/** The network that a directory belongs to. @throws Error as a rejection, which says what is wrong */
export async function networkOfDirectory(directory: string): Promise<string> {
  const { manifest } = layoutOf(directory);
  const text = await readTextFile(manifest);
  let stored: { readonly format?: unknown; readonly network?: unknown } | undefined;
  try {
    stored = JSON.parse(text);
  } catch {
    // Invalid JSON is reported below, like a manifest that lacks its fields.
  }
  if (typeof stored?.format === "number" && stored.format > fencedFormat)
    throw new Error(`it has format ${stored.format}, and this release reads up to ${fencedFormat}`);
  if (
    (stored?.format === 1 || stored?.format === fencedFormat) &&
    typeof stored.network === "string" &&
    stored.network !== ""
  )
    return stored.network;
  throw new Error(
    `${manifest} is damaged, or is another program's. It holds no jobs: delete it to have it written again`,
  );
}
