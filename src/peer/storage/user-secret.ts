/**
 * The secret of peers, seeds and commands that are given none. Loopback alone would admit every user of the machine.
 *
 * The file is found by the user's ID, because `HOME` and `TMPDIR` differ between a shell, `sudo` and a service of the
 * same user, and a service often has no home.
 *
 * Specification: docs/internals/protocol/formats.md, "The user's secret".
 */
import { existsSync, lstatSync, readFileSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { userInfo } from "node:os";
import { join } from "node:path";
import { whenUnlocked } from "../net/platform/file-locks.ts";
import { mayReadPath, mayReadUser, mayUsePath } from "../net/platform/permissions.ts";
import { createSecret, isCreatedSecret } from "../net/security/secret.ts";
import { createOnce } from "./data-directory/layout.ts";

/** A secret that Hearsay has generated. */
export interface GeneratedSecret {
  readonly secret: string;
  /** Why it is not the user's file, so that only this process knows it. */
  readonly obstacle?: string;
}

/** Worker threads inherit the value under this key, and all copies of the library in a thread share it. */
const processKey = "hearsay.secret";

/**
 * The secret of this user, which is created at the first call. If its file can't be used, the secret of this process.
 *
 * @param inUse - is written back if the file has been deleted, as by a cleaner of /tmp
 */
export async function userSecret(inUse?: string, folderOf: () => string = userFolder): Promise<GeneratedSecret> {
  try {
    return { secret: await storedSecret(folderOf(), inUse) };
  } catch (error) {
    // Few processes get here, and an import would cost every start some milliseconds.
    const { getEnvironmentData, setEnvironmentData } = process.getBuiltinModule("node:worker_threads");
    if (getEnvironmentData(processKey) === undefined) setEnvironmentData(processKey, createSecret());
    return { secret: getEnvironmentData(processKey) as string, obstacle: (error as Error).message };
  }
}

/** The ID of the user that this process runs as now. Undefined on Windows, and if the process may not ask. */
export function currentUser(): number | undefined {
  return mayReadUser() ? process.geteuid?.() : undefined;
}

function userFolder(): string {
  if (!mayReadUser()) throw new Error("this process may not ask who its user is");
  return process.platform === "win32" ? join(userInfo().homedir, ".hearsay") : `/tmp/hearsay-${process.geteuid!()}`;
}

async function storedSecret(folder: string, inUse: string | undefined): Promise<string> {
  const file = join(folder, "secret");
  if (!mayReadPath(file)) throw new Error(`this process may not read ${file}`);
  const creates = !existsSync(file) && mayUsePath(folder);
  if (creates) await mkdir(folder, 0o700).catch((error) => error.code === "EEXIST" || Promise.reject(error));
  const seesFolder = mayReadPath(folder);
  if (seesFolder) mustBePrivate(folder, "folder");
  if (creates) await createOnce(file, `${inUse ?? createSecret()}\n`);
  // The runtime may allow only the file. It must then be private itself, which a file that another user has planted is not.
  if (!seesFolder) mustBePrivate(file, "file");
  // No person writes this file, so its checksum is enough. The checks for their mistakes would slow down every start.
  const secret = (await whenUnlocked(async () => readFileSync(file, "utf8"))).trim();
  if (!isCreatedSecret(secret)) throw new Error(`${file} is damaged, and can be deleted`);
  return secret;
}

/** Anyone can create a folder in /tmp, and so could plant a secret that they know. Windows keeps homes private. */
function mustBePrivate(path: string, kind: "folder" | "file"): void {
  if (process.platform === "win32") return;
  const found = lstatSync(path);
  const isOfKind = kind === "folder" ? found.isDirectory() : found.isFile();
  if (isOfKind && found.uid === process.geteuid!() && (found.mode & 0o077) === 0) return;
  throw new Error(`${path} is not a private ${kind} of this user`);
}
