/**
 * Warns when a factory of BullMQ runs jobs from a file that may be outdated.
 *
 * A factory keeps a closed file of another service's queue as a backup, its *dormant copy*. That file is *stale* if the
 * queue has continued on another disk since, and a factory that was down can't know whether it has. If the other disk is
 * then lost, the stale file looks like the queue's last state, and jobs that have finished run again.
 *
 * The factory could hold such jobs back for an operator. But every restart of the factory would then stop them, although
 * the queue has rarely continued meanwhile. So the jobs run, as after any automatic recovery, and a warning says so.
 *
 * The doubt ends when another factory offers an equal or later file that can't be stale.
 *
 * Specification: docs/internals/protocol/formats.md, "Factories".
 */
import type { ExtensionHooks } from "../../api/extension.js";
import { wasHandedOver } from "../consensus/voter-list.js";
import type { StoredQueue } from "../host/stored-queue.js";
import type { HostedReplica } from "../replica/replica-slot.js";

const hasJoined = ({ leader, follower, store }: HostedReplica): boolean =>
  follower.hasSentJobs || follower.hasSnapshot || leader?.number === store.term;

/** The queues of one factory whose closed files may be stale. */
export class StaleCopies {
  readonly #hooks: ExtensionHooks;
  readonly #queues = new Set<string>();

  constructor(hooks: ExtensionHooks) {
    this.#hooks = hooks;
  }

  has(queue: string): boolean {
    return this.#queues.has(queue);
  }

  set(queue: string, mayBeStale: boolean): void {
    if (mayBeStale) this.#queues.add(queue);
    else this.#queues.delete(queue);
  }

  /** Emits `storage` if a replica that has just opened such a file gives its queue jobs that no other replica has. */
  async opened(stored: StoredQueue): Promise<void> {
    const { name, replica } = stored;
    if (replica === undefined || !this.#queues.delete(name) || replica.store.uncompleted === 0) return;
    // A leader that continues without the successors in its list reports that itself.
    const hasSuccessors = wasHandedOver(replica.store.voters, replica.store.vote.copyId);
    const { history } = replica.store;
    if (!(await stored.until(hasJoined))) return;
    const { leader, follower, store, settings } = replica;
    // A copy also leads when it succeeds a draining replica. If that one has all its changes, the queue gains no job.
    const isNews = leader === undefined ? follower.hasSentJobs : !hasSuccessors && !leader.inheritsAll(history);
    if (store.uncompleted === 0 || !isNews) return;
    const message = `the queue ${JSON.stringify(name)} has got jobs from a dormant copy that may be outdated. If the queue has continued on another disk since that copy was left, jobs that finished there may run again`;
    this.#hooks.emit({ type: "storage", code: "queue-recovered", path: settings.storage?.path ?? "", message });
  }
}
