/** Faults of a data directory's disk, which are the same on both back ends. */
import type { DiskFaults } from "../common/cluster.ts";
import { Dice } from "../common/dice.ts";
import type { DiskFault } from "../common/plan.ts";

/** The disk of one volume, as the checker sees it. It is changed only while no process uses it. */
export interface Disk<Backup> {
  /** The names of the log's segments, and of the database's files. */
  readonly files: readonly string[];
  /** A copy of all bytes, including those that are only in the page cache. */
  read(file: string): Uint8Array;
  syncedBytes(file: string): number;
  /** Replaces the content durably. */
  write(file: string, content: Uint8Array): void;
  wipe(): void;
  backUp(): Backup;
  restore(backup: Backup): void;
}

/** The disk faults of one run, on the disks that `diskOf` returns for each volume. */
export function diskFaultsOf<Backup>(diskOf: (volume: number) => Disk<Backup>): DiskFaults {
  const backups = new Map<number, Backup>();
  return {
    backUp(slot, volume) {
      backups.set(slot, diskOf(volume).backUp());
    },
    inject(fault, slot, volume, randomSeed) {
      const [disk, backup, dice] = [diskOf(volume), backups.get(slot), new Dice(randomSeed)];
      if (fault === "stale" && backup !== undefined) disk.restore(backup);
      else if (fault === "stale" || fault === "wiped") disk.wipe();
      else for (const file of disk.files) disk.write(file, contentAfter(fault, disk, file, dice));
    },
  };
}

/** What the next process finds in a file. */
function contentAfter(fault: DiskFault, disk: Disk<unknown>, file: string, dice: Dice): Uint8Array {
  const [content, syncedBytes] = [disk.read(file), disk.syncedBytes(file)];
  if (content.length === 0) return content;
  if (fault === "power-loss" || fault === "zero-filled") {
    const keptBytes = dice.oneIn(2) ? syncedBytes : dice.between(syncedBytes, content.length);
    return fault === "zero-filled" ? content.fill(0, keptBytes) : content.subarray(0, keptBytes);
  }
  const at = dice.between(0, content.length - 1);
  return fault === "truncated" ? content.subarray(0, at) : content.with(at, content[at]! ^ (1 << dice.between(0, 7)));
}
