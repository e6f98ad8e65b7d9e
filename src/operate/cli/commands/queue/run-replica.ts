/** `hearsay queue replica`: keeps some queues and stores until it is stopped, and then hands them over. */
import { checkStoreName } from "../../../../durable/keys/internal.ts";
import { openQueue } from "../../../../durable/queue/index.ts";
import { checkName, checkNotStore, openOnDisk, queueOfStore } from "../../../../durable/queue/internal.ts";
import { journalOf } from "../../../../peer/observe/peer-journal.ts";
import { isDataDirectory } from "../../../../peer/storage/data-directory/layout.ts";
import { environment, listenPlace } from "../../../../runtime/environment.ts";
import { given } from "../../../../runtime/option-checks.ts";
import { exitFine } from "../../exit-codes.ts";
import { usageFailure } from "../../failure.ts";
import { type ContactOptions, contactsText, defaultConfig, readContacts } from "../../options/contacts.ts";
import { endpointSettings, type HttpOptions, openEndpoint, printEndpoint } from "../../options/http-options.ts";
import { eventFields, type NativeOptions, printNewDirectory, startNative } from "../../options/native-start.ts";
import { printSecurity } from "../../options/security.ts";
import { printedLog } from "../../terminal/log-print.ts";
import { type OutputOptions, withProgress } from "../../terminal/output.ts";
import { takeTerminal } from "../../terminal/shutdown-signal.ts";

/** The flags of `hearsay queue replica`. The limits apply to each of its queues and stores. */
export interface ReplicaCommandOptions extends OutputOptions, ContactOptions, HttpOptions, NativeOptions {
  readonly store?: readonly string[];
  readonly memory?: boolean;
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
  const { store: stores = [] } = options;
  checkNames(names, stores, options);
  const { output, shutdown } = takeTerminal(options, "server");
  const place = await endpointSettings(options);
  const contacts = await readContacts(options);
  const { dataDir } = contacts;
  checkStorage(dataDir, options);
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
  printNewDirectory(started, output);
  printSecurity(output, { ...options, dataDir }, watch.secrets);

  let isOpen = false;
  const endpoint = await openEndpoint(place, output, async () => {
    const { peerSubject } = await import("../../../http/peer-subject.ts");
    return peerSubject(started, () => (isOpen ? [] : ["it is opening its queues"]));
  });
  printEndpoint(endpoint, output);
  try {
    const joining = withProgress(output, `joining through ${contactsText(contacts)}`, started.join());
    await Promise.race([joining, shutdown.requested]);
    for (const name of new Set(names)) {
      if (shutdown.isRequested) break;
      await withProgress(
        output,
        `opening ${name}`,
        openQueue(peer, name, { store: true, adoptFrom, copies, maxJobs, maxBytes }),
      );
      output.note(`Storing the queue ${name} in ${dataDir ?? "memory"}`);
      output.event("storing", { queue: name, dataDir: dataDir ?? null });
    }
    for (const store of new Set(stores)) {
      if (shutdown.isRequested) break;
      const queue = queueOfStore(store);
      const opening = openOnDisk(peer, queue, { store: true, adoptFrom, copies, maxBytes }, "keys");
      await withProgress(output, `opening the store ${store}`, opening);
      output.note(`Keeping the store ${store} in ${dataDir}`);
      output.event("storing", { store, dataDir });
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

function checkNames(queues: readonly string[], stores: readonly string[], { memory }: ReplicaCommandOptions): void {
  if (queues.length + stores.length === 0)
    throw usageFailure("name a queue, or a store with --store; see hearsay queue replica --help");
  if (memory && stores.length > 0)
    throw usageFailure("a store needs a data directory, so --store conflicts with --memory");
  for (const name of queues) checkName(name);
  for (const name of queues) checkNotStore(name);
  for (const name of stores) checkStoreName(name);
}

function checkStorage(dataDir: string | undefined, options: ReplicaCommandOptions): void {
  if (dataDir === undefined) {
    if (options.memory) return;
    throw usageFailure(
      "a replica needs a data directory: set HEARSAY_DATA_DIR, or pass --data-dir. To keep the jobs only until the last replica ends, pass --memory",
    );
  }
  if (options.memory)
    throw usageFailure(`--memory conflicts with the data directory ${dataDir}: remove one of the two`);
  // The files in a plain folder may be those of replicas that have met through that list. Without it, each replica would
  // continue alone.
  const config = defaultConfig(options);
  if (config === undefined || options.dataDir === undefined || isDataDirectory(dataDir)) return;
  throw usageFailure(
    `${dataDir} becomes a data directory, to which ${config} applies only if you name it: add --config ${config}. To run without those seeds, set HEARSAY_DATA_DIR instead`,
  );
}
