/** Joins the network for a moment to use one queue or store. */

import type { Queue, QueueListing } from "../../../../durable/queue/index.ts";
import {
  checkName,
  checkNotStore,
  type Endpoint,
  isStore,
  listQueuesAndStoresWithin,
  registryOf,
  storeOfQueue,
  titleOf,
} from "../../../../durable/queue/internal.ts";
import { createMissingQueue } from "../../../../durable/queue-admin/actions.ts";
import { knownQueues, withQueue } from "../../../../durable/queue-admin/survey.ts";
import { HearsayError } from "../../../../peer/api/errors.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import { exitAlone, exitFailed } from "../../exit-codes.ts";
import { Failure } from "../../failure.ts";
import type { ObserverOptions } from "../../observer.ts";
import { type Output, withProgress } from "../../terminal/output.ts";
import { withQueueObserver } from "./queue-observer.ts";

const explainIntervalMs = 1_000;

/**
 * What a command does. `add` and `import` create the queue or store in a data directory if it is missing. `export`,
 * `import`, `purge`, `deletion` and `recovery` print their own progress. `read` stands for the other commands that change
 * nothing, and undefined for the other changes.
 */
export type CommandKind = "read" | "add" | "export" | "import" | "purge" | "deletion" | "recovery" | undefined;

/**
 * Joins, opens the queue, and resolves with the exit code of `work`. With `--json`, an error of the queue is also
 * printed as a result.
 */
export function withObserverQueue(
  name: string,
  options: ObserverOptions,
  work: (queue: Queue, output: Output, peer: Peer) => Promise<number>,
  command?: CommandKind,
): Promise<number> {
  checkName(name);
  checkNotStore(name);
  const { timeout: waitMs } = options;
  return withObserverVisit(name, options, command, {
    create: (peer, output) => createQueue(peer, name, waitMs, output),
    run: (peer, output) => withQueue(peer, name, waitMs, (queue) => work(queue, output, peer)),
  });
}

/** The steps of {@link withObserverVisit} that differ between queues and stores. */
export interface Visit {
  /** Creates it if it is missing, and says so. */
  create(peer: Peer, output: Output): Promise<void>;
  /** Opens it, and does the command's work. */
  run(peer: Peer, output: Output): Promise<number>;
}

/** Like {@link withObserverQueue}, for a queue that may hold a store. */
export function withObserverVisit(
  name: string,
  options: ObserverOptions,
  command: CommandKind,
  visit: Visit,
): Promise<number> {
  const [kind, list] = isStore(name) ? ["store", "hearsay keys list"] : ["queue", "hearsay queue list"];
  const longWork = command === "add" || command === "read" ? undefined : command;
  const creates = command === "add" || command === "import";
  const unfinished = longWork === undefined ? `the ${kind} had responded` : `the ${longWork} was complete`;
  const access = creates ? command : command === "read" || command === "export" ? "read" : "change";
  return withQueueObserver(
    options,
    { access, name, unfinished: `stopped before ${unfinished}` },
    async (peer, output) => {
      // These two commands report what the queue lacks themselves.
      const timer = command === "export" || command === "recovery" ? undefined : explainWait(peer, name, output);
      try {
        if (creates) await visit.create(peer, output);
        const working = visit.run(peer, output);
        return await (longWork === undefined ? withProgress(output, `waiting for the ${kind}`, working) : working);
      } catch (error) {
        if (!(error instanceof HearsayError) || error.code === "closed") throw error;
        output.jsonLine({ error: error.code, message: error.message });
        if (error.code !== "no-responder") throw error;
        const similar = similarName(name, await listQueuesAndStoresWithin(peer, { waitMs: options.timeout }));
        const hint = similar === undefined ? "" : `, but there is ${titleOf(similar).replace("the", "a")}`;
        throw new Failure(`${error.message}${hint}; see ${list}`, exitAlone, error);
      } finally {
        clearInterval(timer);
      }
    },
  );
}

/** Warns once if the queue lacks replicas, which the user would otherwise learn only from the timeout. */
function explainWait(peer: Peer, name: string, output: Output): NodeJS.Timeout {
  const timer = setInterval(() => {
    const group = registryOf<Endpoint>(peer).byName.get(name)?.group;
    if (group?.leader === undefined) return;
    const { shortage, copies } = group.leader.replica;
    if (shortage === undefined && group.replicas.length >= copies) return;
    output.warning(`${titleOf(name)} is unavailable: ${group.explain(undefined)}`);
    clearInterval(timer);
  }, explainIntervalMs);
  return timer.unref();
}

/** Like {@link withObserverQueue}, for a command that changes nothing. */
export function readObserverQueue(
  name: string,
  options: ObserverOptions,
  work: (queue: Queue, output: Output, peer: Peer) => Promise<number>,
): Promise<number> {
  return withObserverQueue(name, options, work, "read");
}

/** The failure for a job or schedule that a queue does not have. With `--json`, it is also printed as a result. */
export function missingFailure(output: Output, queue: string, kind: "job" | "schedule", name: string): Failure {
  const what = kind === "job" ? "job with the key or ID" : kind;
  const message = `the queue ${JSON.stringify(queue)} has no ${what} ${JSON.stringify(name)}`;
  output.jsonLine({ error: `no-${kind}`, message });
  return new Failure(message, exitFailed);
}

/** Creates the queue if it is missing, and says so. */
async function createQueue(peer: Peer, name: string, waitMs: number, output: Output): Promise<void> {
  const queue = await createMissingQueue(peer, name, waitMs);
  if (queue === undefined) return;
  await queue.status({ waitMs });
  output.note(`Created the queue ${name}`);
  const similar = similarName(name, await knownQueues(peer, waitMs));
  if (similar !== undefined)
    output.warning(`${JSON.stringify(name)} is a new queue, and not the existing ${JSON.stringify(similar)}`);
}

/**
 * A queue or store whose name differs only by a prefix. BullMQ's users know their queue `bull:mail` as `mail`, and those
 * of shards know the store `shards/rooms` as `rooms`.
 */
function similarName(name: string, queues: readonly QueueListing[]): string | undefined {
  const ending = `/${storeOfQueue(name) ?? name}`;
  const isSimilar = (other: string): boolean =>
    isStore(other)
      ? other !== name && other.endsWith(ending)
      : other.endsWith(`:${name}`) || name.endsWith(`:${other}`);
  return queues.map((known) => known.name).find(isSimilar);
}
