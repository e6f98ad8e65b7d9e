/** Makes a data directory from a backup, or from files that were set aside. No peer runs meanwhile. */
import { randomBytes } from "node:crypto";
import { existsSync, linkSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { HearsayError } from "../../../peer/api/errors.ts";
import { nextTurn } from "../../../peer/net/platform/next-turn.ts";
import {
  directoryError,
  isDataDirectory,
  mustOwn,
  networkOfDirectory,
  prepareDirectory,
} from "../../../peer/storage/data-directory/layout.ts";
import { MapFiles } from "../../../peer/storage/data-directory/map-files.ts";
import { ProcessList } from "../../../peer/storage/data-directory/processes.ts";
import { allMaps, readSnapshot } from "../../../peer/storage/snapshot-format.ts";
import { createFolder } from "../../../peer/storage/whole-file.ts";
import { continueAlone, restore } from "../../deployment/rescue/backups.ts";
import { type Loss, Salvage } from "../../deployment/rescue/salvage.ts";
import { BadSnapshotError, isDamage } from "../../storage/damage.ts";
import { syncFolder } from "../../storage/disk-io.ts";
import { DiskVolume } from "../../storage/disk-volume.ts";
import { asideFolder, databasesAmong, segmentName, segmentsAmong } from "../../storage/files.ts";
import type { Storage } from "../../storage/types.ts";
import { services } from "../services.ts";
import { type BackupHead, type BackupPart, BadBackupError } from "./backup-file.ts";

/** A restore is prepared here, so that a failure leaves the directory empty. */
const draftFolder = "hearsay.restore.draft";
const mapsFolder = "hearsay.maps";

const newId = (): string => randomBytes(10).toString("hex");

const synced = (storage: Storage): Promise<void> =>
  new Promise((resolve, reject) => storage.sync((error) => (error ? reject(error) : resolve())));

/** Whether a folder has a replica's log or database. */
export function hasReplicaFiles(folder: string): boolean {
  const names = existsSync(folder) ? readdirSync(folder) : [];
  return segmentsAmong(names).length + databasesAmong(names).length > 0;
}

/**
 * Restores a backup into a directory that has no data. It may have other files, and is created if it is missing.
 *
 * @param copies - see `RestoreTerms.copies`
 * @throws BadBackupError, or HearsayError `storage`, as a rejection. The directory then has no data
 */
export async function restoreDirectory(
  directory: string,
  { head, parts }: { readonly head: BackupHead; readonly parts: AsyncIterable<BackupPart> },
  { copies, warn }: { readonly copies: number | undefined; warn(message: string): void },
): Promise<void> {
  const { network, point } = head;
  const draft = join(directory, draftFolder);
  let storage: Storage | undefined;
  let hasDraft = false;
  try {
    await mustBeEmpty(directory, network);
    rmSync(draft, { recursive: true, force: true });
    hasDraft = true;
    await createFolder(draft, 0o700);
    storage = await new DiskVolume(draft).open();
    const snapshot = storage.draftSnapshot();
    const maps: Uint8Array[] = [];
    for await (const { kind, bytes } of parts) {
      if (kind === "database") snapshot.append(bytes);
      else maps.push(bytes);
    }
    restore(storage, snapshot, services, point, { id: newId(), network, wallMs: Date.now(), copies });
    await synced(storage);
    storage.close();
    if (maps.length > 0) await writeMaps(draft, Buffer.concat(maps));
    // An application may have been started meanwhile.
    await mustBeEmpty(directory, network);
    await prepareDirectory(directory, network, warn);
    moveFiles(draft, directory);
  } catch (error) {
    if (error instanceof BadSnapshotError || isDamage(error))
      throw new BadBackupError(`has a damaged database: ${(error as Error).message}`);
    throw error instanceof BadBackupError || !("code" in Object(error)) ? error : directoryError(directory, error);
  } finally {
    storage?.close();
    if (hasDraft) rmSync(draft, { recursive: true, force: true });
  }
}

async function mustBeEmpty(directory: string, network: string): Promise<void> {
  const refuse = (why: string): never => {
    throw new HearsayError("storage", `cannot restore into ${directory}: ${why}`);
  };
  try {
    mustOwn(directory, "it", true);
  } catch (error) {
    refuse((error as Error).message);
  }
  if (!existsSync(directory)) return;
  const isUsed = isDataDirectory(directory);
  const running = isUsed ? await new ProcessList(directory).running() : [];
  const remedy = "Stop its processes and move it away, or name an empty directory";
  if (running.length > 0) refuse(`processes are running in it. ${remedy}`);
  const names = readdirSync(directory);
  const hasMaps =
    names.includes(mapsFolder) && readdirSync(join(directory, mapsFolder)).some((n) => n.endsWith(".maps"));
  if (
    hasMaps ||
    hasReplicaFiles(directory) ||
    names.some((name) => name === asideFolder || /\.(?:queue|keys)$/.test(name))
  )
    refuse(`it is not empty, and a restore replaces no data. ${remedy}`);
  const own = isUsed ? await networkOfDirectory(directory).catch((error: Error) => refuse(error.message)) : network;
  if (own !== network)
    refuse(`it belongs to the network ${JSON.stringify(own)}, and the backup to ${JSON.stringify(network)}. ${remedy}`);
}

async function writeMaps(folder: string, bytes: Buffer): Promise<void> {
  const reading = await readSnapshot(bytes, allMaps);
  if (reading.type !== "entries") throw new BadBackupError("has maps that this release can't read");
  const ignore = (): undefined => undefined;
  const files = new MapFiles(folder, {
    isObserver: true,
    restore: ignore,
    current: ignore,
    onLoss: ignore,
    report: ignore,
  });
  await files.write(reading.entries);
  await files.close();
}

/** As in `planRewrite`, the order makes a crash leave files that are found damaged. A link replaces no file. */
function moveFiles(draft: string, directory: string): void {
  const names = readdirSync(draft);
  if (names.includes(mapsFolder)) {
    rmSync(join(directory, mapsFolder), { recursive: true, force: true });
    renameSync(join(draft, mapsFolder), join(directory, mapsFolder));
  }
  const databases = names.filter((name) => /\.db(?:-wal)?$/.test(name)).sort();
  for (const name of [...databases, ...segmentsAmong(names).reverse().map(segmentName)]) {
    linkSync(join(draft, name), join(directory, name));
    syncFolder(directory);
  }
}

/**
 * Makes a lone data directory with all that can be read in a folder, which stays as it is.
 *
 * @param directory - an empty folder
 * @param network - default: that of the files
 * @returns its network, and what could not be read
 */
export async function copyToDirectory(
  folder: string,
  directory: string,
  network: string | undefined,
  signal: AbortSignal,
): Promise<{ readonly network: string; readonly loss: Loss }> {
  const volume = new DiskVolume(directory);
  const storage = await volume.open();
  try {
    using salvage = new Salvage(volume.readAside(folder), volume, services);
    const id = newId();
    const steps = salvage.rebuild(storage, id);
    for (; !steps.next().done; await nextTurn()) signal.throwIfAborted();
    const { label, loss } = salvage;
    const history = { deployment: id, startedAt: Date.now(), recoveries: [] };
    network ??= label?.network ?? "unknown";
    continueAlone(storage);
    storage.setLabel(JSON.stringify({ id, network, history, skewMs: label?.skewMs ?? 0 }));
    await synced(storage);
    await prepareDirectory(directory, network, () => {});
    return { network, loss };
  } finally {
    storage.close();
  }
}
