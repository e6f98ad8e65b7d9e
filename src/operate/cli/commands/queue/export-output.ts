/** What the exports of queues and stores share: they refuse to be incomplete, and replace a file only when they are whole. */
import { type FileHandle, open, rename, stat } from "node:fs/promises";
import { Directory, damageOf, type MissingJobs, Transfer, titleOf } from "../../../../durable/queue/internal.ts";
import { lostMajorityText } from "../../../../durable/queue-admin/voters.ts";
import { HearsayError } from "../../../../peer/api/errors.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import { removeDrafts, targetOf, writeWhole } from "../../../../peer/storage/whole-file.ts";
import { exitUnwritable } from "../../exit-codes.ts";
import { Failure } from "../../failure.ts";
import type { ObserverOptions } from "../../observer.ts";
import { type Output, withProgress } from "../../terminal/output.ts";
import { makeOutputPrivate } from "../../terminal/private-output.ts";
import { gapRemedy, gapText } from "./gap-text.ts";

/** The flags of `hearsay queue export` and `hearsay keys export`. */
export interface ExportCommandOptions extends ObserverOptions {
  readonly allowIncomplete?: boolean;
}

/** How the pages of an export are to be read: see `Transfer.read`. */
export interface ExportTerms {
  readonly transfer: Transfer;
  readonly isUnconfirmed: boolean;
  readonly onGap: ((gap: MissingJobs) => void) | undefined;
}

/** Asks the leader for its status, and refuses an export that may be outdated, unless the user has allowed that. */
export async function beginExport(
  peer: Peer,
  name: string,
  options: ExportCommandOptions,
  output: Output,
): Promise<ExportTerms> {
  const transfer = await withProgress(
    output,
    `waiting for ${titleOf(name)}`,
    Transfer.begin(peer, name, options.timeout),
  );
  const { status } = transfer;
  const lostMajority = lostMajorityText(status, peer);
  if (lostMajority !== undefined && !options.allowIncomplete)
    throw new HearsayError("storage", `the export may be outdated, so it needs --allow-incomplete: ${lostMajority}`);
  // A copied file has no majority by nature. The advice to recover it could be taken for the running replicas.
  const isCopy = status.leader === peer.id && Directory.of(peer) === undefined;
  const cause = isCopy ? `this file is only one of the copies of ${titleOf(name)}` : lostMajority;
  if (lostMajority !== undefined) output.warning(`the export may be outdated: ${cause}`);
  const damage = damageOf(status);
  if (damage !== undefined) output.warning(`${titleOf(name)} ${damage.text}`);
  const isUnconfirmed = options.allowIncomplete === true && status.missingCopies > 0;
  const onGap = lostMajority ? undefined : gapHandler(name, status.leader === peer.id, options, output);
  return { transfer, isUnconfirmed, onGap };
}

/** Writes the lines to a file, or without one to stdout. */
export function writeExport(lines: AsyncIterable<string>, file: string | undefined, output: Output): Promise<void> {
  if (file !== undefined) return saveFile(lines, file);
  makeOutputPrivate(output);
  return print(lines, output);
}

/**
 * Refuses an incomplete export, which could replace a good backup. If an application is running the queue without its
 * other replicas, this only warns: they may have been replaced for good, and backups must keep working.
 *
 * @param readsFiles - whether this command has opened the queue's file itself
 */
function gapHandler(
  name: string,
  readsFiles: boolean,
  options: ExportCommandOptions,
  output: Output,
): (gap: MissingJobs) => void {
  let hasWarned = false;
  return (gap) => {
    const text = gapText(name, gap);
    if (!options.allowIncomplete && readsFiles)
      throw new HearsayError(
        "storage",
        `${text}. For a complete export, ${gapRemedy}. If they are lost, pass --allow-incomplete`,
      );
    if (!hasWarned) output.warning(`${text}. For a complete export, ${gapRemedy}`);
    hasWarned = true;
  };
}

async function print(lines: AsyncIterable<string>, output: Output): Promise<void> {
  for await (const text of lines) {
    output.data(text);
    await output.waitForDrain();
  }
  await output.flush();
}

/** A failed export must not destroy the previous backup, so the file gets its name only when it is complete. */
export async function saveFile(content: AsyncIterable<string | Uint8Array>, file: string): Promise<void> {
  const write = async (handle: FileHandle): Promise<void> => {
    for await (const part of content) await handle.writeFile(part);
  };
  try {
    // Write directly to a pipe or a device, because a rename would replace it.
    if ((await stat(file).catch(() => undefined))?.isFile() === false) {
      const handle = await open(file, "w");
      return await write(handle).finally(() => handle.close());
    }
    const target = targetOf(file);
    await removeDrafts(target);
    await writeWhole(target, write, (draft) => rename(draft, target));
  } catch (error) {
    if (!("syscall" in Object(error))) throw error;
    throw new Failure(`cannot write ${file}: ${(error as Error).message.split(",")[0]}`, exitUnwritable, error);
  }
}
