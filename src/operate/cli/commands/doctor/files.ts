/** Checks the files of queues and stores in a data directory. It only reads them, one at a time, and takes no lock. */

import {
  commandFor,
  contentOf,
  DiskBytes,
  DiskFolder,
  damageAt,
  type FileBytes,
  isBinding,
  type MissingJobs,
  missingJobsOf,
  readHead,
  readPages,
  recordsInPage,
  recoverAloneRemedy,
  Store,
  titleOf,
  type VoterList,
  whyForeign,
} from "../../../../durable/queue/internal.ts";
import { addressesOf } from "../../../../durable/queue-admin/voters.ts";
import { readProfile } from "../../../../peer/storage/data-directory/profile.ts";
import { fileTrouble } from "../../../../peer/storage/file-trouble.ts";
import { damagedCopiesOf, siblingsOf, targetOf } from "../../../../peer/storage/whole-file.ts";
import type { Findings } from "./findings.ts";
import { reportGap } from "./gaps.ts";

const gapRecords = new Set(["clear", "horizon", "replicaCount", "vote", "voters"]);
/** A copy that was emptied is whole again once it has one of these. */
const fillingRecords = new Set(["job", "value", "keys"]);

/** The service that uses a directory. */
export interface DirectoryUse {
  readonly isRunning: boolean;
  /** Whether the service is stopped, and has no seeds or peers. */
  readonly isAlone: boolean;
}

/** Reports damaged files. If the service is alone, also reports queues that need other replicas. */
export async function checkFiles(directory: string, use: DirectoryUse, findings: Findings): Promise<void> {
  const folder = new DiskFolder(directory, { report() {} });
  const voterTexts = new Set<string>();
  let hasNames = readProfile(directory).services.length > 0;
  for (const queue of folder.queues()) {
    const path = targetOf(folder.pathOf(queue));
    const remedy = use.isRunning
      ? `check the disk, and run ${commandFor(queue, "export")} before the next restart, while the ${contentOf(queue)} are still in memory`
      : `check the disk. Restore a backup, or start the service, which keeps the readable ${contentOf(queue)} and sets the file aside`;
    const report = (text: string, remedy: string): void =>
      findings.problem("queues", { cause: "damaged-file", text: `${titleOf(queue)} ${text}`, remedy });
    // A running replica reports its damaged copies itself.
    const earlier = use.isRunning ? undefined : damageAt(queue, damagedCopiesOf(path, await siblingsOf(path)));
    if (earlier !== undefined) report(earlier.text, earlier.remedy);
    try {
      const file = await DiskBytes.open(path);
      const { isDamaged, gap, list } = await examine(file, queue, !use.isRunning).finally(() => file.close());
      if (isDamaged) report(`has a damaged file (${path})`, remedy);
      hasNames ||= list?.services !== undefined;
      if (list !== undefined && isBinding(list))
        voterTexts.add(`${list.voters.length} voters (last seen at ${addressesOf(list.voters)})`);
      else if (gap !== undefined && use.isAlone) reportGap(queue, gap, findings);
    } catch (error) {
      // The file may have vanished since the listing, because the holder deletes the file of an obliterated queue.
      if ((error as NodeJS.ErrnoException).code === "ENOENT") continue;
      report(
        `has an unreadable file (${path}): ${fileTrouble(error as Error)}`,
        "check the file's owner, and the disk",
      );
    }
  }
  for (const voters of voterTexts) reportStoredVoters(voters, hasNames, use, findings);
}

function reportStoredVoters(voters: string, hasNames: boolean, { isAlone }: DirectoryUse, findings: Findings): void {
  const text = `queues or stores of this directory need a majority of ${voters}`;
  const remedy = `set HEARSAY_PEERS or HEARSAY_SEEDS, HEARSAY_LISTEN and the secret as on the other machines. ${recoverAloneRemedy(hasNames)}`;
  if (isAlone)
    findings.problem("queues", { cause: "missing-copies", text: `${text}, but it has no seeds or peers`, remedy });
  else
    findings.skipped(
      "queues",
      `${text}, and hearsay queue status or hearsay keys status shows which of them are in reach`,
    );
}

/**
 * Reads a queue's file to find damage, a gap and the voters. This command may share a small container with the service,
 * so it keeps in memory only the records that it needs for that.
 */
async function examine(
  file: FileBytes,
  queue: string,
  seeksGap: boolean,
): Promise<{ readonly isDamaged: boolean; readonly gap?: MissingJobs | undefined; readonly list?: VoterList }> {
  const head = await readHead(file);
  if (whyForeign(head, queue) !== undefined) return { isDamaged: false };
  const store = new Store();
  const condition = await readPages(file, head.marker, (page) => {
    for (const record of seeksGap ? recordsInPage(page, head) : []) {
      if (fillingRecords.has(record.type) ? store.isCleared : gapRecords.has(record.type)) store.apply(record);
    }
  });
  return { isDamaged: condition === "damaged", gap: missingJobsOf(store, 1, 1), list: store.voters };
}
