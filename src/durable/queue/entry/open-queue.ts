/** Opens and finds queues. It imports nothing from Node.js, so the simulator can use it. */

import { closedError, HearsayError } from "../../../peer/api/errors.ts";
import { type ExtensionHooks, extensionKey } from "../../../peer/api/extension.ts";
import { checkNames } from "../../../peer/api/options/option-names.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { abortable } from "../../../peer/api/scheduling/waiting.ts";
import { Directory } from "../../engine/directory.ts";
import { MemoryReplica } from "../../engine/memory/memory-replica.ts";
import { Endpoint } from "../endpoint/endpoint.ts";
import { memberOf, queuePrefix } from "../group/members.ts";
import { Requests } from "../group/storage-requests.ts";
import { isStore } from "../model/store-name.ts";
import { checkName, defaultsOf, replicaSettingsOf } from "../options.ts";
import type { Queue, QueueCallOptions, QueueListing, QueueOptions } from "../types.ts";
import { QueueHandle } from "./handle.ts";

/** The least `maxPayloadBytes` with which a queue's message has room for its head and a page of records. */
const payloadMinBytes = 16_384;

/** Arguments of `openQueue` that only Hearsay's own modules pass. */
export interface OpenOptions {
  /**
   * Who opens the queue. By default it is an application, whose handle asks data directories to store the queue.
   * `bullmq` and `keys` do the same for BullMQ and for a store. A `visitor` only inspects, and asks for no replica.
   */
  readonly role?: "bullmq" | "keys" | "visitor" | undefined;
}

/** @throws HearsayError `bad-topic` if this is the name of a queue that holds a store */
export function checkNotStore(name: string): void {
  if (isStore(name))
    throw new HearsayError("bad-topic", `the name ${JSON.stringify(name)} is reserved for a store of hearsay/keys`);
}

/** Implements the public `openQueue`, for real and virtual peers. */
export async function openQueue<Value = unknown, Result = unknown>(
  peer: Peer,
  name: string,
  options: QueueOptions = {},
  { role }: OpenOptions = {},
): Promise<Queue<Value, Result>> {
  const hooks: ExtensionHooks | undefined = Reflect.get(Object(peer), extensionKey);
  if (hooks === undefined) throw new HearsayError("bad-option", "openQueue needs a peer from `await createPeer()`");
  if (hooks.schedule.isEnded) throw closedError();
  if (hooks.maxPayloadBytes < payloadMinBytes)
    throw new HearsayError("bad-option", `queues need a maxPayloadBytes of at least ${payloadMinBytes}`);
  checkName(name);
  if (role !== "keys" && role !== "visitor") checkNotStore(name);
  const settings = replicaSettingsOf(options);
  const defaults = defaultsOf(options);
  const { store, copies, maxJobs, maxBytes, adoptFrom } = options;
  const isDeclined = store === false || role === "visitor";
  const directory = isDeclined ? undefined : Directory.of(peer);
  const endpoint = Endpoint.acquire(peer, hooks, name);
  const requests = Requests.of(peer, hooks);
  const owner = {};
  const withdraw = (): void => requests.set(name, owner, undefined);
  const asked = (directory ?? settings) && { copies, maxJobs, maxBytes, adoptFrom };
  const isBullmq = role === "bullmq" || undefined;
  const use = isDeclined ? "declined" : "wanted";
  // An observer runs no application, so it stores a queue on request only as `hearsay queue replica` does.
  const isDedicated = (store === true && hooks.peer(peer.id)?.isObserver) || undefined;
  const inMemory = directory === undefined ? settings : undefined;
  if (role !== "visitor") requests.set(name, owner, { ...asked, use, isBullmq, isDedicated, service: peer.service });
  const resumeUnclaimed = hooks.pauseUnclaimed();
  try {
    if (directory !== undefined) await endpoint.holdDrain(directory.store(name));
    const replica = inMemory && (await MemoryReplica.hold(peer, endpoint, { options: inMemory }));
    return new QueueHandle<Value, Result>(endpoint, replica, defaults, withdraw);
  } catch (error) {
    withdraw();
    await endpoint.release();
    throw error;
  } finally {
    resumeUnclaimed();
  }
}

/**
 * The queues of the network that have a replica or a worker, sorted by name. It sends nothing.
 *
 * @throws HearsayError as a rejection: `bad-option`, `aborted`, `closed`
 */
export async function listQueues(peer: Peer, options: Pick<QueueCallOptions, "signal"> = {}): Promise<QueueListing[]> {
  return (await listQueuesAndStores(peer, options)).filter(({ name }) => !isStore(name));
}

/** Like {@link listQueues}, with the queues that hold stores. */
export async function listQueuesAndStores(
  peer: Peer,
  options: Pick<QueueCallOptions, "signal">,
): Promise<QueueListing[]> {
  checkNames(options, { signal: true });
  const presence = peer.presence(`${queuePrefix}*`);
  await presence.ready(options);
  const directory = Directory.of(peer);
  // The holder may still be reading the files.
  if (
    directory !== undefined &&
    !(await abortable<boolean>(options.signal, ({ resolve }) => void directory.whenOpen().then(resolve)))
  )
    throw closedError();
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
