/**
 * The meaning of a `direct` frame's `about` field.
 *
 * Each kind of subject is encoded as a range of values of that field, so that a relay can forward a frame without
 * understanding its subject. Only this file knows the ranges.
 *
 * Specification: docs/internals/protocol/sessions.md#34-direct
 */

import { unretainedSeqMin } from "../model/batch.ts";
import type { Direct } from "../model/message.ts";

/** A frame that direct fan-out sends in the reliable lane, where a neighbor can relay it. */
export type FanoutSubject =
  /** An unretained batch, whose first message had this sequence number when it was published. */
  | { readonly type: "relayed-batch"; readonly seq: number }
  /** The sender's subscriptions have changed, but it has no connection on which to send this version of them. */
  | { readonly type: "interest-changed"; readonly version: number }
  /** A question for a subscriber's position, or its answer: see `positions.ts`. */
  | { readonly type: "position" }
  /** Unretained messages were lost: see `loss-report.ts`. */
  | { readonly type: "loss-report" };

/** What a frame of the reliable lane is about. */
export type Subject =
  /** A message or request for the application. */
  | { readonly type: "application" }
  /** The reply to the request, or the refusal of the message, with this sequence number. */
  | { readonly type: "reply"; readonly seq: number }
  | FanoutSubject;

/** No request ever has these sequence numbers. */
const lossReportNumber = Number.MAX_SAFE_INTEGER;
const positionNumber = lossReportNumber - 1;
const application: Subject = { type: "application" };

/** Decodes `about`. Every value is valid. */
export function subjectOf({ kind, about }: Pick<Direct, "kind" | "about">): Subject {
  if (about === 0) return application;
  if (about === lossReportNumber) return { type: "loss-report" };
  if (about === positionNumber) return { type: "position" };
  if (kind !== "message") return { type: "reply", seq: about };
  return about < unretainedSeqMin
    ? { type: "interest-changed", version: about }
    : { type: "relayed-batch", seq: about };
}

/** The value of `about` for a subject. */
export function encodeSubject(subject: Subject): number {
  switch (subject.type) {
    case "application":
      return 0;
    case "reply":
    case "relayed-batch":
      return subject.seq;
    case "interest-changed":
      return subject.version;
    case "position":
      return positionNumber;
    case "loss-report":
      return lossReportNumber;
  }
}

/** Whether a frame is queued as a reply, and so is kept for an absent receiver. So are loss reports and positions. */
export function isReply({ kind, about }: Pick<Direct, "kind" | "about">): boolean {
  return about !== 0 && kind !== "message";
}
