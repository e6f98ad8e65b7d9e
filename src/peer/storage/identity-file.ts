/** The file that keeps a peer's identity from one start to the next. */

import { createPrivateKey } from "node:crypto";
import { link, stat } from "node:fs/promises";
import { IdentityError } from "../net/errors.ts";
import { readTextFile, type TextFileError } from "../net/platform/text-file.ts";
import { hasKey } from "../net/security/key-text.ts";
import { createIdentity, type Identity, identityOf } from "../net/security/keys.ts";
import { encryptedKeyFault, privateKeyBlock } from "../net/security/pem.ts";
import { writeWhole } from "./whole-file.ts";

/**
 * Loads the identity from a file. If there is no file, creates a new identity and stores it there, in PEM (PKCS #8),
 * readable by the owner only. Two processes that create the file at the same time get the same identity. But they
 * should not run at the same time: the network treats them as two starts of one peer.
 *
 * @throws {@link IdentityError}
 */
export async function loadIdentity(path: string): Promise<Identity> {
  // A key that is passed in place of a path must not end up in a file name or an error message.
  if (hasKey(path)) throw new IdentityError("unreadable", "identity must be the name of a file, not the key itself");
  const kept = await read(path);
  if (kept !== undefined) return kept;
  const identity = createIdentity();
  const isMine = await save(path, identity);
  if (isMine) return identity;
  const theirs = await read(path);
  if (theirs === undefined)
    throw new IdentityError(
      "unreadable",
      `the identity file ${path} was created and then removed by another program: try again`,
    );
  return theirs;
}

async function read(path: string): Promise<Identity | undefined> {
  const file = await readWithMode(path);
  if (file === undefined) return undefined;
  const { text, mode } = file;
  // Access for a group is fine: with `fsGroup`, Kubernetes adds it at each mount.
  if (process.platform !== "win32" && (mode & 0o007) !== 0) {
    throw new IdentityError(
      "exposed",
      `the identity file ${path} is open to other users: run chmod 600 on it, or set defaultMode: 0440 in Kubernetes`,
    );
  }
  const block = privateKeyBlock(text);
  if (block?.isEncrypted) throw new IdentityError("not-a-key", `the identity file ${path} ${encryptedKeyFault}`);
  try {
    const key = createPrivateKey(block?.text ?? "");
    if (key.asymmetricKeyType !== "ed25519") throw new TypeError(`a key of type ${key.asymmetricKeyType}`);
    return identityOf(key);
  } catch (error) {
    throw new IdentityError(
      "not-a-key",
      `the identity file ${path} does not hold an Ed25519 private key in PEM`,
      error,
    );
  }
}

async function readWithMode(path: string): Promise<{ readonly text: string; readonly mode: number } | undefined> {
  try {
    return { text: await readTextFile(path), mode: (await stat(path)).mode };
  } catch (error) {
    if ((error as TextFileError).code === "ENOENT") return undefined;
    throw new IdentityError(
      "unreadable",
      `the identity file ${path} cannot be read: ${(error as Error).message}`,
      error,
    );
  }
}

/** Creates the file. False if another process has created it meanwhile. Others never see it half written. */
async function save(path: string, { privateKey }: Identity): Promise<boolean> {
  try {
    const pem = privateKey.export({ format: "pem", type: "pkcs8" }) as string;
    await writeWhole(path, pem, (draft) => link(draft, path));
    return true;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === "EEXIST") return false;
    throw new IdentityError("unwritable", `the identity file ${path} cannot be created: ${message}`, error);
  }
}
