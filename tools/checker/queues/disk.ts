/** Faults of a queue's file, which are the same on both back ends. */
import type { DiskFaults } from "../common/cluster.js";
import { Dice } from "../common/dice.js";
import type { DiskFault } from "../common/plan.js";

/** The file of one slot, as the checker sees it. */
export interface Disk {
  /** A copy of all bytes, including those that are only in the page cache. */
  readonly content: Uint8Array;
  readonly syncedBytes: number;
  /** Replaces the content durably. No process may have the file open. */
  overwrite(content: Uint8Array): void;
}

/** The disk faults of one run, on the files that `diskOf` returns for each volume. */
export function diskFaultsOf(diskOf: (volume: number) => Disk): DiskFaults {
  const backups = new Map<number, Uint8Array>();
  return {
    backUp(slot, volume) {
      backups.set(slot, diskOf(volume).content);
    },
    inject(fault, slot, volume, randomSeed) {
      const disk = diskOf(volume);
      disk.overwrite(contentAfter(fault, disk, backups.get(slot), new Dice(randomSeed)));
    },
  };
}

/** What the next process finds in the file. */
function contentAfter(fault: DiskFault, disk: Disk, backup: Uint8Array | undefined, dice: Dice): Uint8Array {
  const { content, syncedBytes } = disk;
  if (fault === "stale") return backup ?? new Uint8Array();
  if (content.length === 0) return content;
  if (fault === "power-loss") {
    const keptBytes = dice.oneIn(2) ? syncedBytes : dice.between(syncedBytes, content.length);
    // Some file systems store the new length before the data.
    return dice.oneIn(4) ? content.fill(0, keptBytes) : content.subarray(0, keptBytes);
  }
  const at = dice.between(0, content.length - 1);
  return fault === "truncated" ? content.subarray(0, at) : content.with(at, content[at]! ^ (1 << dice.between(0, 7)));
}
