/** The events of a peer, for the event stream. */

import { HearsayError } from "../../peer/api/errors.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { markAdminReader } from "../../peer/api/subscribe/subscription.ts";
import { now } from "../../peer/net/platform/clock.ts";
import { type LoggedEvent, textsOf, watchEvents } from "../../peer/observe/events.ts";
import { isCausedByObserver } from "../../peer/observe/observers.ts";
import type { PeerWatch } from "../../peer/observe/peer-watch.ts";
import { previewOf } from "./message-preview.ts";
import { entryOf, peerRefOf } from "./peer-pages.ts";
import type { RecentMessages } from "./recent-messages.ts";
import type { PeerRef, StreamEvent } from "./schemas.ts";

/** Passes on a peer's events, without messages. Returns a function that unsubscribes. */
export function peerEvents(peer: Peer, watch: PeerWatch, who: PeerRef, emit: (event: StreamEvent) => void): () => void {
  return watchEvents(watch.events, (event) => {
    const streamed = isCausedByObserver(event, peer) ? undefined : streamedOf(event, who);
    if (streamed !== undefined) emit(streamed);
  });
}

/**
 * Passes on the messages that arrive at a peer, and keeps their payloads in `recent`. Returns a function that
 * unsubscribes, and forgets them.
 */
export function peerMessages(
  peer: Peer,
  who: PeerRef,
  recent: RecentMessages,
  emit: (event: StreamEvent) => void,
): () => void {
  const stop = new AbortController();
  void emitMessages(peer, who, recent, emit, stop.signal);
  return () => {
    stop.abort();
    recent.clear();
  };
}

async function emitMessages(
  peer: Peer,
  who: PeerRef,
  recent: RecentMessages,
  emit: (event: StreamEvent) => void,
  signal: AbortSignal,
): Promise<void> {
  try {
    // With a buffer limit, a large batch would emit `overflow`, which the application would attribute to its own
    // subscriptions. No limit is needed, because this loop never waits and so empties the buffer after each input.
    const limits = { bufferMax: Number.POSITIVE_INFINITY, bufferMaxBytes: Number.POSITIVE_INFINITY };
    const subscription = peer.subscribe("*", { history: "none", order: "any", signal, ...limits });
    markAdminReader(subscription);
    for await (const message of subscription) {
      recent.add(message.id, message);
      emit({
        type: "message",
        at: now(),
        observer: who,
        id: message.id,
        origin: peerRefOf({ id: message.origin, address: message.address }),
        topic: message.topic,
        publishedAt: message.publishedAt,
        bytes: message.payload.length,
        preview: previewOf(message.payload),
        expected: null,
      });
    }
  } catch (error) {
    const isClosed = error instanceof HearsayError && error.code === "closed";
    // Two errors are expected: the abort when no listener is left, and the closing of the peer.
    if (!signal.aborted && !isClosed) throw error;
  }
}

/** One event in the form of the stream; undefined for events that are not shown. */
function streamedOf(event: LoggedEvent, who: PeerRef): StreamEvent | undefined {
  const observed = { at: now(), observer: who };
  switch (event.type) {
    case "join":
    case "update":
    case "suspect":
    case "alive":
    case "dead":
    case "leave":
      return {
        type: event.type === "dead" && event.peer.isObserver ? "leave" : event.type,
        ...observed,
        peer: entryOf(event.peer),
      };
    case "link": {
      const { dialect } = event.neighbor;
      return { type: "link", ...observed, neighbor: peerRefOf(event.neighbor), dialect };
    }
    case "unlink": {
      const { neighbor, reason } = event;
      return { type: "unlink", ...observed, neighbor: peerRefOf(neighbor), dialect: neighbor.dialect, reason };
    }
    case "slow":
      return { type: "slow", ...observed, neighbor: peerRefOf(event.neighbor), isSlow: event.isSlow };
    case "gap": {
      const { origin: id, count } = event;
      return { type: "gap", ...observed, origin: { id, name: null, address: "" }, count };
    }
    case "joined":
      return { type: "joined", ...observed, isAlone: event.alone };
    default: {
      const text = textsOf(event).notice?.(event);
      return text === undefined ? undefined : { type: "notice", ...observed, code: event.type, text };
    }
  }
}
