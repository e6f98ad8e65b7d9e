/** `hearsay queue retire`: moves the vote of a data directory to another machine, or lets it vote again. */

import { reinstateDirectory, retireDirectory } from "../../../../durable/queue/index.ts";
import { Directory } from "../../../../durable/queue/internal.ts";
import { addressesOf } from "../../../../durable/queue-admin/voters.ts";
import { HearsayError } from "../../../../peer/api/errors.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import { printable } from "../../../../peer/observe/format.ts";
import { isDataDirectory } from "../../../../peer/storage/data-directory/layout.ts";
import { exitFine } from "../../exit-codes.ts";
import { usageFailure } from "../../failure.ts";
import type { ObserverOptions } from "../../observer.ts";
import { mustBeDataDirectory, readContacts } from "../../options/contacts.ts";
import type { Output } from "../../terminal/output.ts";
import { withProgressReports } from "./progress.ts";
import { withQueueObserver } from "./queue-observer.ts";

/** The flags of `hearsay queue retire`. */
export interface RetireOptions extends ObserverOptions {
  readonly undo?: boolean;
}

/** The command's timeout is meant for copying the database. Joining gets no longer than in the other commands. */
const joinMaxMs = 10_000;

/** Retires or reinstates the directory. Resolves with the exit code. */
export async function runRetire(options: RetireOptions): Promise<number> {
  const { dataDir } = await readContacts(options);
  if (dataDir === undefined)
    throw usageFailure(
      "no data directory is given: run this on the machine that goes away, with --data-dir or HEARSAY_DATA_DIR",
    );
  mustBeDataDirectory(dataDir);
  if (!isDataDirectory(dataDir))
    throw usageFailure(`${dataDir} is not a data directory: no peer has used it as its dataDir`);
  const unfinished = options.undo
    ? "stopped before the retirement was undone"
    : "stopped before the vote had moved. The directory may still be retiring: repeat this command, or add --undo";
  const joining = { ...options, timeout: Math.min(options.timeout, joinMaxMs) };
  return withQueueObserver(joining, { access: "change", unfinished }, async (peer, output) => {
    try {
      await (options.undo ? undo(peer, output, dataDir) : retire(peer, output, dataDir, options.timeout));
      return exitFine;
    } catch (error) {
      if (error instanceof HearsayError && error.code !== "closed")
        output.jsonLine({ dataDir, error: error.code, message: error.message });
      throw error;
    }
  });
}

async function retire(peer: Peer, output: Output, dataDir: string, waitMs: number): Promise<void> {
  const progress = (): string => `Retiring: ${Directory.of(peer)?.retirement.progress ?? "reading the queues"}`;
  const { queues, stores } = await withProgressReports(output, progress, retireDirectory(peer, { waitMs }));
  for (const { name, voters } of queues) output.line(printable(`${name}: voters at ${addressesOf(voters)}`));
  for (const { name, voters } of stores) output.line(printable(`store ${name}: voters at ${addressesOf(voters)}`));
  output.line(printable(`${dataDir} is retired, and its processes can be stopped`));
  output.jsonLine({ dataDir, isRetiring: true, queues, stores });
}

async function undo(peer: Peer, output: Output, dataDir: string): Promise<void> {
  const wasRetiring = await reinstateDirectory(peer);
  output.line(printable(`${dataDir} ${wasRetiring ? "is no longer" : "was not"} retiring`));
  output.jsonLine({ dataDir, isRetiring: false, wasRetiring });
}
