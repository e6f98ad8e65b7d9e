/** Checks the files of queues and stores in a data directory. It only reads them, and takes no lock. */

import {
  asidesIn,
  type Examination,
  examineRunning,
  examineStopped,
  NoCopyError,
} from "../../../../durable/engine/rescue/examination.ts";
import { hasReplicaFiles } from "../../../../durable/engine/rescue/new-directory.ts";
import { contentOf, titleOf } from "../../../../durable/queue/internal.ts";
import { countedQueues } from "../../../../durable/queue-admin/deployments.ts";
import { addressesOf } from "../../../../durable/queue-admin/voters.ts";
import { hasStored } from "../../../../peer/storage/data-directory/fence.ts";
import { fileTrouble } from "../../../../peer/storage/file-trouble.ts";
import { CopiedFiles } from "../queue/copied-files.ts";
import type { Findings } from "./findings.ts";

/** The service that uses a directory. */
export interface DirectoryUse {
  readonly isRunning: boolean;
  /** Whether the service is stopped, and has no seeds or peers. */
  readonly isAlone: boolean;
}

const aloneRemedy =
  "set HEARSAY_PEERS or HEARSAY_SEEDS, HEARSAY_LISTEN and the secret as on the other machines. If those are gone for good, run: hearsay queue recover --copies 1";

/** Reports files that are damaged or were set aside. If the service is alone, also reports that it needs other machines. */
export function checkFiles(directory: string, use: DirectoryUse, findings: Findings): void {
  try {
    reportAsides(directory, use, findings);
    // Running processes report an upgrade themselves.
    if (!use.isRunning) checkEarlierFiles(directory, use, findings);
    if (hasReplicaFiles(directory)) checkReplica(directory, use, findings);
    else if (!use.isRunning && hasStored(directory))
      findings.problem("queues", {
        cause: "damaged-file",
        text: `the log and the database of ${directory} are missing`,
        remedy: "put them back, or let the other voters fill the directory. Without those, restore a backup",
      });
  } catch (error) {
    if (error instanceof NoCopyError)
      findings.skipped(
        "queues",
        `the database was not checked: ${error.message}: ${fileTrouble(error.cause as Error)}. TMPDIR names another folder`,
      );
    else
      findings.problem("queues", {
        cause: "damaged-file",
        text: `the files in ${directory} can't be read: ${fileTrouble(error as Error)}`,
        remedy: "check their owner and the disk, and use the release that has written them",
      });
  }
}

function checkReplica(directory: string, use: DirectoryUse, findings: Findings): void {
  const examination = (use.isRunning ? examineRunning : examineStopped)(directory);
  const { damage } = examination;
  if (damage !== undefined) {
    const remedy = use.isRunning
      ? "check the disk, and run hearsay backup before the next restart"
      : "check the disk. Restore a backup, or start the service. Once it reads the damaged part, it sets the files aside, and continues from the other voters or from what it can read";
    findings.problem("queues", { cause: "damaged-file", text: damage, remedy });
  } else if (!use.isRunning) {
    findings.ok("queues", "the log and the database pass their checksums");
    reportVoters(examination, use, findings);
  }
}

function reportVoters({ voters, isVoter }: Examination, { isAlone }: DirectoryUse, findings: Findings): void {
  if (voters.length === 0 || (voters.length === 1 && isVoter)) return;
  const seen = voters.filter(({ address }) => address !== "");
  const who = voters.length === 1 ? "their only voter" : `a majority of ${voters.length} voters`;
  const places = seen.length === 0 ? "" : ` (last seen at ${addressesOf(seen)})`;
  const text = `the queues and stores of this directory need ${who}${places}`;
  if (isAlone)
    findings.problem("queues", {
      cause: "missing-copies",
      text: `${text}, but it has no seeds or peers`,
      remedy: aloneRemedy,
    });
  else findings.skipped("queues", `${text}, and hearsay queue status or hearsay keys status shows who is in reach`);
}

function reportAsides(directory: string, { isRunning }: DirectoryUse, findings: Findings): void {
  for (const { path, reason, awaitsImport } of asidesIn(directory)) {
    if (reason === "damaged") {
      // A running replica reports those itself.
      if (isRunning) continue;
      findings.problem("queues", {
        cause: "damaged-file",
        text: `the data directory has had damaged files (${path}), so jobs and writes that no other replica had may be lost, unless the event file-damaged has said that nothing is lost`,
        remedy: "check the disk and the data. Then move or delete that folder, which ends this report",
      });
      continue;
    }
    const why = reason === "superseded" ? "another history has won" : "the other voters had continued without them";
    findings.warning("queues", {
      cause: "set-aside",
      text: `the files in ${path} were set aside, because ${why}`,
      remedy: awaitsImport
        ? "keep that folder until the running service has imported its jobs"
        : `to see what they have, run: hearsay queue list --data-dir ${path}. Then move or delete that folder, which ends this report`,
    });
  }
}

/** The files of a release before 3.0, which are still to be imported. */
function checkEarlierFiles(directory: string, { isAlone }: DirectoryUse, findings: Findings): void {
  const names: string[] = [];
  const waiting: { readonly name: string; readonly wait: string; readonly isEmptied: boolean }[] = [];
  for (const { name, path, kind, error, wait } of new CopiedFiles(directory).pending()) {
    names.push(name);
    const report = (text: string, remedy: string): void =>
      findings.problem("queues", { cause: "damaged-file", text: `${titleOf(name)} ${text}`, remedy });
    if (error !== undefined) report(`has an unreadable file (${path}): ${error}`, "check its owner, and the disk");
    else if (kind === "damaged")
      report(
        `has a damaged file (${path})`,
        `check the disk. Restore that file from a backup, or start the service, which keeps the readable ${contentOf(name)}`,
      );
    if (error === undefined && wait !== undefined) waiting.push({ name, wait, isEmptied: kind === "standby" });
  }
  if (names.length === 0) return;
  findings.skipped(
    "queues",
    `the files of ${countedQueues(names)} are of an earlier release. They are imported when this release starts on the directory, after all processes of the earlier one have stopped`,
  );
  if (!isAlone) return;
  for (const [wait, group] of Map.groupBy(waiting, ({ wait }) => wait)) {
    const which = group.length === 1 ? titleOf(group[0]!.name) : countedQueues(group.map(({ name }) => name));
    const text = `the upgrade of ${which} waits for ${wait}, but the directory has no seeds or peers`;
    const cause = group.some(({ isEmptied }) => isEmptied) ? "handed-over" : "missing-copies";
    findings.problem("queues", { cause, text, remedy: aloneRemedy });
  }
}
