import type { PeerId } from "../../core/model/identity.js";

/**
 * Direct messages were acknowledged to their sender, and then dropped before any listener or subscription took them.
 * Either their topic's reader had already ended, or no reader came within 30 seconds, or the peer was closed first.
 * At most one event a second for each topic and sender.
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
