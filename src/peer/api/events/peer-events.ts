/** The events that `Peer.on` delivers. */

import { listenedEvents, type PeerEvent } from "../../../protocol/core/peer-events.ts";
import { HearsayError } from "../errors.ts";
import type { AttemptFailedEvent } from "./attempt-failed-event.ts";
import type { HandlerErrorEvent, NoWorkerEvent } from "./call-events.ts";
import type { DuplicateNameEvent, ElectedEvent, OwnershipEvent } from "./membership-events.ts";
import type { QueueTroubleEvent } from "./queue-trouble-event.ts";
import type { UnicastEvent, UnsentEvent } from "./send-events.ts";
import type { StorageEvent } from "./storage-event.ts";
import type { UnclaimedEvent } from "./unclaimed-event.ts";

/** A subscription lost messages because its buffer was full. One event for each turn of the event loop. */
export interface OverflowEvent {
  readonly type: "overflow";
  /** Topic of the subscription. Undefined if it is for all topics. */
  readonly topic: string | undefined;
  /** Messages lost since the last such event. */
  readonly dropped: number;
}

export type { StorageEvent };

/** The events of the API, and those of the core that the API does not consume itself. */
export type ApplicationEvent =
  | Exclude<
      PeerEvent,
      UnicastEvent | { readonly type: "direct" | "published" | "publish-failed" | "entry" | "state-known" }
    >
  | AttemptFailedEvent
  | DuplicateNameEvent
  | ElectedEvent
  | HandlerErrorEvent
  | NoWorkerEvent
  | OverflowEvent
  | OwnershipEvent
  | QueueTroubleEvent
  | UnclaimedEvent
  | UnsentEvent
  | StorageEvent;

/** All events of a peer, by name. Each event also has its name as `type`. */
export type PeerEventMap = {
  readonly [Type in ApplicationEvent["type"]]: Extract<ApplicationEvent, { readonly type: Type }>;
};

const eventNames: { readonly [Type in keyof PeerEventMap]: true } = {
  ...listenedEvents,
  "attempt-failed": true,
  "duplicate-name": true,
  elected: true,
  "handler-error": true,
  "no-worker": true,
  overflow: true,
  ownership: true,
  "queue-trouble": true,
  storage: true,
  unclaimed: true,
  unsent: true,
};

/**
 * The events whose listeners typically look at the member list or at the owners of keys. A peer that refuses calls would
 * throw `closed` in such a listener, which ends the process, so it delivers these events no more.
 */
export const memberListEvents: ReadonlySet<keyof PeerEventMap> = new Set([
  "joined",
  "alone",
  "caught-up",
  "join",
  "update",
  "suspect",
  "alive",
  "dead",
  "leave",
  "ownership",
  "elected",
] as const);

/** @throws HearsayError `bad-option` for an unknown event: its listener would never be called */
export function checkEvent(type: string): void {
  if (Object.hasOwn(eventNames, type)) return;
  const hint =
    type === "message"
      ? "messages come from subscribe(topic) or listen(topic, handler)"
      : `there are ${Object.keys(eventNames).join(", ")}`;
  throw new HearsayError("bad-option", `there is no event ${type}; ${hint}`);
}

/** The peer that an event is about. Later calls and replies from that peer must not overtake the event. */
export function senderOf(event: ApplicationEvent): string | undefined {
  if (event.type === "gap") return event.origin;
  return "peer" in event ? event.peer.id : undefined;
}
