/** The events of a peer, for the event stream. */
import { HearsayError } from "../api/errors.js";
import type { PeerEventMap } from "../api/inbox.js";
import type { Peer } from "../api/peer.js";
import { now } from "../net/clock.js";
import { isOfVisit } from "../observe/visits.js";
import { previewOf } from "./message-preview.js";
import { entryOf, type NameOf, someone } from "./peer-pages.js";
import type { Someone, StreamEvent } from "./schemas.js";

/** The observed peer, and the names of others. */
export interface PeerStreamOptions {
  readonly who: Someone;
  readonly nameOf: NameOf;
}

type Told = PeerEventMap[keyof PeerEventMap];

const types: readonly (keyof PeerEventMap)[] = [
  "join",
  "update",
  "suspect",
  "alive",
  "dead",
  "leave",
  "link",
  "unlink",
  "slow",
  "gap",
  "joined",
  "alone",
  "mismatched",
  "seed-failed",
  "seed-found",
  "turned-away",
  "credentials",
  "storage",
];

/** Limit of waiting messages. It is only reached if this process has no time for them. */
const messagesMax = 1_000;

/** Passes on a peer's events, without messages. The returned function ends this. */
export function peerEvents(peer: Peer, options: PeerStreamOptions, tell: (event: StreamEvent) => void): () => void {
  const stops = types.map((type) => {
    const listener = (event: Told) => {
      if (isOfVisit(event, peer)) return;
      const streamed = streamedOf(event, options);
      if (streamed !== undefined) tell(streamed);
    };
    return peer.on(type, listener as (event: PeerEventMap[typeof type]) => void);
  });
  return () => {
    for (const stopListening of stops) stopListening();
  };
}

/** Passes on the messages that arrive at a peer. The returned function ends this. */
export function peerMessages(peer: Peer, options: PeerStreamOptions, tell: (event: StreamEvent) => void): () => void {
  const stop = new AbortController();
  void tellMessages(peer, options, tell, stop.signal);
  return () => stop.abort();
}

async function tellMessages(
  peer: Peer,
  { who, nameOf }: PeerStreamOptions,
  tell: (event: StreamEvent) => void,
  signal: AbortSignal,
): Promise<void> {
  try {
    const limits = { bufferMax: messagesMax, overflow: "drop-oldest" } as const;
    for await (const message of peer.subscribe(undefined, { history: "none", order: "any", signal, ...limits })) {
      tell({
        type: "message",
        at: now(),
        observer: who,
        id: message.id,
        origin: someone({ id: message.origin, address: message.address }, nameOf),
        topic: message.topic,
        publishedAt: message.publishedAt,
        bytes: message.payload.length,
        preview: previewOf(message),
        expected: null,
      });
    }
  } catch (error) {
    const isClosed = error instanceof HearsayError && error.code === "closed";
    // Aborted, because nobody listens any more.
    if (!signal.aborted && !isClosed) throw error;
  }
}

/** One event in the form of the stream; undefined for events that are not shown. */
export function streamedOf(event: Told, { who, nameOf }: PeerStreamOptions): StreamEvent | undefined {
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
        peer: entryOf(event.peer, nameOf),
      };
    case "link": {
      const { dialect } = event.neighbor;
      return { type: "link", ...observed, neighbor: someone(event.neighbor, nameOf), dialect };
    }
    case "unlink": {
      const { neighbor, reason } = event;
      return { type: "unlink", ...observed, neighbor: someone(neighbor, nameOf), dialect: neighbor.dialect, reason };
    }
    case "slow":
      return { type: "slow", ...observed, neighbor: someone(event.neighbor, nameOf), isSlow: event.isSlow };
    case "gap": {
      const { origin: id, count } = event;
      return { type: "gap", ...observed, origin: { id, name: null, address: "" }, count };
    }
    case "joined":
      return { type: "joined", ...observed, isAlone: event.alone };
    case "alone":
      return { type: "notice", ...observed, code: "alone", text: "no other peer can be reached" };
    case "mismatched": {
      const text = `${event.address} belongs to the network "${event.theirs}", and this peer to "${event.ours}"`;
      return { type: "notice", ...observed, code: "mismatched", text };
    }
    case "seed-failed":
      return { type: "notice", ...observed, code: "seed-failed", text: `${event.seed} ${event.failure}` };
    case "seed-found":
      return { type: "notice", ...observed, code: "seed-found", text: `${event.address} is a seed, given as a peer` };
    case "turned-away":
      return { type: "notice", ...observed, code: "turned-away", text: `${event.remote}: ${event.message}` };
    case "credentials":
    case "storage":
      return { type: "notice", ...observed, code: event.type, text: event.message };
    default:
      return undefined;
  }
}
