/** Opens and finds queues. It imports nothing from Node.js, so the simulator can use it. */
import { closedError, HearsayError } from "../api/errors.js";
import { type ExtensionHooks, extensionKey } from "../api/extension.js";
import { checkNames } from "../api/options/option-names.js";
import type { Peer } from "../api/peer.js";
import { Endpoint } from "./endpoint.js";
import { memoryFile } from "./file/memory-file.js";
import { memberOf, queuePrefix } from "./group/members.js";
import { QueueHandle } from "./handle.js";
import { checkName, defaultsOf, replicaSettingsOf } from "./options.js";
import type { Queue, QueueCallOptions, QueueListing, QueueOptions, QueueStorage } from "./types.js";

/** Room for a page of records beside the head of a message. */
const payloadMinBytes = 16_384;

/** The `openQueue` of `hearsay/queue`. `diskFile` makes real files, which a virtual peer does not need. */
export async function openQueue<Value = unknown>(
  peer: Peer,
  name: string,
  options: QueueOptions = {},
  diskFile?: (path: string) => QueueStorage,
): Promise<Queue<Value>> {
  const hooks: ExtensionHooks | undefined = Reflect.get(Object(peer), extensionKey);
  if (hooks === undefined) throw new HearsayError("bad-option", "openQueue needs a peer from `await createPeer()`");
  if (hooks.schedule.isEnded) throw closedError();
  if (hooks.maxPayloadBytes < payloadMinBytes)
    throw new HearsayError("bad-option", `queues need a maxPayloadBytes of at least ${payloadMinBytes}`);
  checkName(name);
  const { virtualLogs } = hooks.schedule.runner;
  const settings = replicaSettingsOf(options, (path) =>
    virtualLogs ? memoryFile(virtualLogs, path) : diskFile!(path),
  );
  const defaults = defaultsOf(options);
  const endpoint = Endpoint.acquire(peer, hooks, name);
  try {
    return new QueueHandle<Value>(endpoint, settings && (await endpoint.startReplica(settings)), defaults);
  } catch (error) {
    await endpoint.release();
    throw error;
  }
}

/**
 * The queues of the network that have a replica or a worker, sorted by name. It sends nothing.
 *
 * @throws HearsayError as a rejection: `bad-option`, `aborted`, `closed`
 */
export async function listQueues(peer: Peer, options: Pick<QueueCallOptions, "signal"> = {}): Promise<QueueListing[]> {
  checkNames(options, { signal: true });
  const presence = peer.presence(`${queuePrefix}*`);
  await presence.ready(options);
  const queues = new Map<string, QueueListing>();
  for (const entry of presence.list()) {
    const member = memberOf(entry);
    const name = entry.map.slice(queuePrefix.length);
    const replicas = (queues.get(name)?.replicas ?? 0) + Number(member?.replica !== undefined);
    const workers = (queues.get(name)?.workers ?? 0) + Number(member?.worker === "active");
    if (replicas + workers > 0) queues.set(name, { name, replicas, workers });
  }
  return [...queues.values()].sort((one, other) => (one.name < other.name ? -1 : 1));
}
