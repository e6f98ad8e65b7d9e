/** `hearsay queue replica`: stores the jobs of some queues until it is stopped, and then hands them over. */
import { basename, join } from "node:path";
import { journalOf } from "../../../observe/peer-journal.js";
import { openQueue } from "../../../queue/index.js";
import { checkName, folderAt } from "../../../queue/internal.js";
import { environment, listenPlace } from "../../../runtime/environment.js";
import { given } from "../../../runtime/option-checks.js";
import { isDataDirectory } from "../../../storage/data-directory/layout.js";
import { createFolder } from "../../../storage/whole-file.js";
import { exitFailed, exitFine } from "../../exit-codes.js";
import { Failure } from "../../failure.js";
import { type ContactOptions, contactsText, readAddresses, readContacts } from "../../options/contacts.js";
import { endpointSettings, type HttpOptions, openEndpoint, printEndpoint } from "../../options/http-options.js";
import { eventFields, type NativeOptions, startNative } from "../../options/native-start.js";
import { printSecurity } from "../../options/security.js";
import { printedLog } from "../../terminal/log-print.js";
import { type OutputOptions, withProgress } from "../../terminal/output.js";
import { takeTerminal } from "../../terminal/shutdown-signal.js";

/** The flags of `hearsay queue replica`. The limits apply to each of its queues. */
export interface ReplicaCommandOptions extends OutputOptions, ContactOptions, HttpOptions, NativeOptions {
  readonly adoptFrom?: string;
  readonly copies?: number;
  readonly maxJobs?: number;
  readonly maxBytes?: number;
  /** In milliseconds. */
  readonly drainTimeout: number;
}

/**
 * Runs the replica until it is stopped. Resolves with the exit code, and rejects if the handover leaves jobs unsaved.
 */
export async function runReplica(names: readonly string[], options: ReplicaCommandOptions): Promise<number> {
  const { adoptFrom, copies, maxJobs, maxBytes, advertise = environment.advertise } = options;
  const { service = environment.service } = options;
  for (const name of names) checkName(name);
  const { output, shutdown } = takeTerminal(options, "server");
  const place = await endpointSettings(options);
  const { dataDir = environment.dataDir } = options;
  // In release 0.6, `--data-dir` named a plain folder for this replica's files, without a secret or other defaults. The
  // flag keeps that meaning unless the folder already is a data directory.
  const isShared = dataDir !== undefined && (options.dataDir === undefined || isDataDirectory(dataDir));
  const ownDir = isShared ? undefined : dataDir;
  const contacts = await (isShared ? readContacts(options) : readAddresses(options));
  if (ownDir !== undefined) await createDirectory(ownDir);
  const listen = listenPlace(options);
  // A replica runs no application code, so `peer.owner()` must never elect it.
  const traits = { observer: true, history: "none" } as const;
  const started = await startNative(
    contacts,
    { ...options, ...given({ ...listen, advertise, service }) },
    traits,
    true,
  );
  const { peer, watch } = started;
  const journal = journalOf(peer, printedLog(output, eventFields, "stderr"));
  output.note(`Replica is listening on port ${watch.port}, others reach it at ${peer.address}`);
  output.event("listening", { port: watch.port, address: peer.address, id: peer.id, network: peer.network });
  printSecurity(output, { ...options, dataDir: contacts.dataDir }, watch.secrets);

  let isOpen = false;
  const endpoint = await openEndpoint(place, output, async () => {
    const { peerSubject } = await import("../../../http/peer-subject.js");
    return peerSubject(started, () => (isOpen ? [] : ["it is opening its queues"]));
  });
  printEndpoint(endpoint, output);
  try {
    const joining = withProgress(output, `joining through ${contactsText(contacts)}`, started.join());
    await Promise.race([joining, shutdown.requested]);
    for (const name of new Set(names)) {
      if (shutdown.isRequested) break;
      const file = ownDir && join(ownDir, basename(folderAt(peer, ownDir).pathOf(name)));
      await withProgress(
        output,
        `opening ${name}`,
        openQueue(peer, name, { store: true, file, adoptFrom, copies, maxJobs, maxBytes }),
      );
      output.note(`Storing the queue ${name} in ${file ?? dataDir ?? "memory"}`);
      output.event("storing", { queue: name, file: file ?? null });
    }
    isOpen = true;
    await shutdown.requested;
    await withProgress(output, "handing the jobs over", peer.drain({ timeoutMs: options.drainTimeout }));
  } finally {
    await peer.close();
    // Close the endpoint only after the handover, which a failed liveness probe would cut short.
    await endpoint?.close();
    await journal.close();
  }
  output.event("left");
  return exitFine;
}

async function createDirectory(path: string): Promise<void> {
  try {
    await createFolder(path, 0o700);
  } catch (error) {
    throw new Failure(`cannot create the data directory: ${(error as Error).message}`, exitFailed, error);
  }
}
