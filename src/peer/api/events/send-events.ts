/** Events about messages that this peer has sent. */
import type { PeerEvent } from "../../../protocol/core/peer-events.ts";
import type { HearsayError } from "../errors.ts";

/** Events of a core about direct messages that this peer has sent. */
export type UnicastEvent = Extract<PeerEvent, { readonly type: "answered" | "unanswered" | "sent" | "send-failed" }>;

/**
 * Messages of `Peer.enqueue` have failed, and the application has not read their `sent`. One event for each burst and
 * topic. A peer that closes while it is cut off, or before it has ever reached its seeds or peers, also reports what it
 * has enqueued for everyone meanwhile, on up to 16 topics, with the error `alone`.
 */
export interface UnsentEvent {
  readonly type: "unsent";
  /** The topic of the messages. */
  readonly topic: string;
  /** The receiver. Undefined for a published message. */
  readonly to: string | undefined;
  /** Number of messages that failed. */
  readonly count: number;
  /** The error of the first message that failed. */
  readonly error: HearsayError;
  /** A human-readable summary. */
  readonly message: string;
}
