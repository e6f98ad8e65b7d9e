/**
 * The name and the counters under which a process calls a queue.
 *
 * Replicas remember each name for a day, to recognize its resends. An application that opens a queue for each request
 * would leave one name per request. So a queue that is opened again continues under its last name, as if it had stayed
 * open.
 *
 * A name is not reused if its process was a member of the queue, or while one of its changes is unanswered.
 */
import type { Peer } from "../../../peer/api/peer.ts";
import { lruSet } from "../../../protocol/core/collections/lru.ts";
import type { LaneName } from "../protocol/commands.ts";
import { JobNumbers } from "./job-numbers.ts";

/** A peer remembers the senders of this many closed queues. */
const closedMax = 1_000;
/**
 * The limit for the senders that are kept per queue. One is not enough: BullMQ closes a queue while its metadata update
 * is still in flight, and that sender can't be reused until the reply arrives.
 */
const sendersPerQueueMax = 4;

/** A sender's name and counters. They are reused together, or new calls would be mistaken for resends. */
export interface Sender {
  readonly name: string;
  readonly jobNumbers: JobNumbers;
  /** The number of each lane's last command. */
  readonly commandNumbers: Record<LaneName, number>;
  /**
   * The number of changes that may still reach a leader. A leader relies on one batch per lane being in flight, so the
   * name is not reused until this is 0.
   */
  unanswered: number;
}

/** The senders of each peer's closed queues, by queue, least recently closed first. */
const closedByPeer = new WeakMap<Peer, Map<string, Sender[]>>();

/** The sender that {@link keepSender} has kept for a queue, or else a new one. */
export function takeSender(peer: Peer, queue: string, newName: () => string): Sender {
  const closed = closedByPeer.get(peer)?.get(queue) ?? [];
  const index = closed.findLastIndex(({ unanswered }) => unanswered === 0);
  const kept = index < 0 ? undefined : closed.splice(index, 1)[0];
  return (
    kept ?? {
      name: newName(),
      jobNumbers: new JobNumbers(),
      commandNumbers: { status: 0, read: 0, add: 0, change: 0, work: 0 },
      unanswered: 0,
    }
  );
}

/** Keeps the sender of a queue that this peer has closed. */
export function keepSender(peer: Peer, queue: string, sender: Sender): void {
  if (!closedByPeer.has(peer)) closedByPeer.set(peer, new Map());
  const closed = closedByPeer.get(peer)!;
  lruSet(closed, queue, [...(closed.get(queue) ?? []), sender].slice(-sendersPerQueueMax), closedMax);
}
