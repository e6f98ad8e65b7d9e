import type { PeerId } from "../../../protocol/core/model/identity.ts";

/**
 * Direct messages were acknowledged to their sender, and then dropped before any listener or subscription read them.
 * No reader came within 30 seconds, the peer was closed first, the next reader did not ask for history, all their readers
 * ended without reading them, or they had to make room. At most one event a second per topic, sender and cause.
 */
export interface UnclaimedEvent {
  readonly type: "unclaimed";
  /** The topic that had no reader. */
  readonly topic: string;
  /** Id of the sender. */
  readonly origin: PeerId;
  /** Number of messages dropped. */
  readonly count: number;
  /** What was dropped and why, in words. */
  readonly message: string;
}
