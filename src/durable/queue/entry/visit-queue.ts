/** Uses an existing queue for a moment, without creating it or asking for a replica. */
import { closedError, HearsayError } from "../../../peer/api/errors.ts";
import { type ExtensionHooks, extensionKey } from "../../../peer/api/extension.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { abortable } from "../../../peer/api/scheduling/waiting.ts";
import { Directory } from "../../engine/directory.ts";
import { Requests } from "../group/storage-requests.ts";
import { isStore, titleOf } from "../model/store-name.ts";
import { waitMsOf } from "../options.ts";
import type { Queue, QueueCallOptions, QueueListing } from "../types.ts";
import { openOnDisk } from "./file-storage.ts";
import { checkNotStore, listQueuesAndStores } from "./open-queue.ts";

/**
 * Like `listQueues`, with a timeout.
 *
 * @throws HearsayError as a rejection: `timeout` if the peer has not finished joining; `aborted`, `closed`
 */
export async function listQueuesWithin(peer: Peer, options: QueueCallOptions): Promise<QueueListing[]> {
  return (await listQueuesAndStoresWithin(peer, options)).filter(({ name }) => !isStore(name));
}

/** Like {@link listQueuesWithin}, with the queues that hold stores. */
export async function listQueuesAndStoresWithin(peer: Peer, options: QueueCallOptions): Promise<QueueListing[]> {
  const hooks: ExtensionHooks | undefined = Reflect.get(Object(peer), extensionKey);
  if (hooks === undefined) throw new HearsayError("bad-option", "this call needs a peer from `await createPeer()`");
  if (hooks.schedule.isEnded) throw closedError();
  const waitMs = waitMsOf(options);
  return abortable(options.signal, ({ resolve, reject }) => {
    const stop = new AbortController();
    listQueuesAndStores(peer, { signal: stop.signal }).then(resolve, reject);
    const cancelTimeout = hooks.schedule.after(waitMs, () =>
      reject(new HearsayError("timeout", `this peer has not received the list of queues within ${waitMs} ms`)),
    );
    return [cancelTimeout, () => stop.abort()];
  });
}

/**
 * Opens a queue as a client for the duration of `use`.
 *
 * @throws HearsayError as a rejection: `no-responder` if it has no replica, so that a mistyped name fails at once;
 *   `bad-topic` if it holds a store, which must get no jobs
 */
export async function visitQueue<Result>(
  peer: Peer,
  name: string,
  options: QueueCallOptions,
  use: (queue: Queue) => Promise<Result>,
): Promise<Result> {
  checkNotStore(name);
  await checkHasReplica(peer, name, options);
  return withVisitor(peer, name, use);
}

/** @throws HearsayError as a rejection: `no-responder` if a queue or store has no replica; `storage` if the files are unusable */
export async function checkHasReplica(peer: Peer, name: string, options: QueueCallOptions): Promise<void> {
  const hooks: ExtensionHooks | undefined = Reflect.get(Object(peer), extensionKey);
  // A peer without a directory begins to follow the requests only now, and has them by the time of the listing.
  const requests = hooks?.schedule.isEnded === false ? Requests.of(peer, hooks) : undefined;
  if ((await listQueuesAndStoresWithin(peer, options)).find((known) => known.name === name)?.replicas) return;
  const directory = Directory.of(peer);
  const error = directory?.errorOf(name);
  if (error !== undefined) throw new HearsayError("storage", error);
  // An application that has just started may be ahead of its replica, which has yet to create the queue.
  if (requests?.isOpening(name)) return;
  // The queue is stored, but has no replica while the directory's holder changes.
  if (!directory?.hasFile(name)) throw new HearsayError("no-responder", `no replica of ${titleOf(name)} is running`);
}

/** Like {@link visitQueue}, for a queue that is known to exist. */
export async function withVisitor<Result>(
  peer: Peer,
  name: string,
  use: (queue: Queue) => Promise<Result>,
): Promise<Result> {
  const queue = await openOnDisk(peer, name, {}, "visitor");
  try {
    return await use(queue);
  } finally {
    await queue.close();
  }
}
