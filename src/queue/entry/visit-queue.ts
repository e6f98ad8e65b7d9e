/** Uses an existing queue for a moment, without creating it or asking for a replica. */
import { closedError, HearsayError } from "../../api/errors.js";
import { type ExtensionHooks, extensionKey } from "../../api/extension.js";
import type { Peer } from "../../api/peer.js";
import { abortable } from "../../api/scheduling/waiting.js";
import { DirectoryStorage } from "../host/directory-storage.js";
import { waitMsOf } from "../options.js";
import type { Queue, QueueCallOptions, QueueListing } from "../types.js";
import { openOnDisk } from "./file-storage.js";
import { listQueues } from "./open-queue.js";

/**
 * Like `listQueues`, with a timeout.
 *
 * @throws HearsayError as a rejection: `timeout` if the peer has not finished joining; `aborted`, `closed`
 */
export async function listQueuesWithin(peer: Peer, options: QueueCallOptions): Promise<QueueListing[]> {
  const hooks: ExtensionHooks | undefined = Reflect.get(Object(peer), extensionKey);
  if (hooks === undefined) throw new HearsayError("bad-option", "this call needs a peer from `await createPeer()`");
  if (hooks.schedule.isEnded) throw closedError();
  const waitMs = waitMsOf(options);
  return abortable(options.signal, ({ resolve, reject }) => {
    const stop = new AbortController();
    listQueues(peer, { signal: stop.signal }).then(resolve, reject);
    const cancelTimeout = hooks.schedule.after(waitMs, () =>
      reject(new HearsayError("timeout", `this peer has not received the list of queues within ${waitMs} ms`)),
    );
    return [cancelTimeout, () => stop.abort()];
  });
}

/**
 * Opens a queue as a client for the duration of `use`.
 *
 * @throws HearsayError as a rejection: `no-responder` if it has no replica, so that a mistyped name fails at once
 */
export async function visitQueue<Result>(
  peer: Peer,
  name: string,
  options: QueueCallOptions,
  use: (queue: Queue) => Promise<Result>,
): Promise<Result> {
  const listing = (await listQueuesWithin(peer, options)).find((known) => known.name === name);
  if (!listing?.replicas) {
    const directory = DirectoryStorage.of(peer);
    const error = directory?.errorOf(name);
    if (error !== undefined) throw new HearsayError("storage", error);
    // The queue has a file but no replica while the directory's holder changes.
    if (!directory?.hasFile(name))
      throw new HearsayError("no-responder", `no replica of the queue ${JSON.stringify(name)} is running`);
  }
  return withVisitor(peer, name, use);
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
