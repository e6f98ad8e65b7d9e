/**
 * Frames that hostile peers forge. Real signatures would take most of a run's time, so a forgery carries a marker
 * instead, and verification looks for that marker. A run then shows whether the core verifies every statement before it
 * accepts it.
 */

import { NewBatch, unretainedSeqMin } from "../../protocol/core/model/batch.ts";
import type { Contact } from "../../protocol/core/model/identity.ts";
import type { Message } from "../../protocol/core/model/message.ts";
import { emptyProfile } from "../../protocol/core/model/record.ts";
import type { Signatures } from "../../protocol/core/model/signatures.ts";
import type { Random } from "../../protocol/core/random.ts";
import { trustingSignatures } from "../trusting-signatures.ts";

/** The topic of a forged message or page, and the name of a tag in a forged record. */
export const forgeryMarker = "forged";

/** Accepts every statement that lacks the forgery marker. */
export const simulatedSignatures: Signatures = {
  ...trustingSignatures,
  verify(statement) {
    if ("entries" in statement) return statement.entries[0]?.topic === forgeryMarker ? "forged" : "believed";
    const isForged =
      "topics" in statement
        ? statement.topics[0] === forgeryMarker
        : "tags" in statement && forgeryMarker in statement.tags;
    return isForged ? "forged" : "believed";
  },
};

/** The peer that a hostile one impersonates. */
export interface Victim extends Contact {
  readonly epoch: number;
  /** Number of messages that the victim has published. */
  readonly published: number;
}

/** How many sequence numbers a `number-grabber` claims beyond those that its victim has used. */
const grabbed = 1_000;

/**
 * A forged message with one of the victim's next sequence numbers, sent as tree gossip, as a repair, or by direct
 * fan-out.
 */
export function forgedMessage({ id, epoch, address, published }: Victim, random: Random, ahead = 1): Message {
  const way = random.below(4);
  const isRetained = way < 3;
  const head = {
    origin: id,
    epoch,
    seq: (isRetained ? published : 2 * unretainedSeqMin) + ahead,
    publishedAt: epoch,
    address,
  };
  const batch = new NewBatch(head, [{ topic: forgeryMarker, payload: new Uint8Array(8) }]);
  if (way === 0) return { type: "gossip", tree: id, round: 1, batch };
  if (way === 1) return { type: "repair", ageMs: 0, round: 1, batch };
  return { type: "straight", number: 2 ** 30, heard: 0, ageMs: 0, audience: 0, isRetained, wantsReceipt: false, batch };
}

/**
 * The victim's record with the impostor's address, sent as an update, a leave notice, or the record of an ended peer.
 */
export function forgedRecord({ id, epoch }: Victim, { address }: Contact, random: Random): Message {
  const hasLeft = random.below(2) === 0;
  const record = {
    id,
    address,
    epoch,
    incarnation: epoch + 10_000_000,
    hasLeft,
    ...emptyProfile,
    tags: { [forgeryMarker]: "" },
  };
  const hasEnded = hasLeft && random.below(2) === 0;
  return {
    type: "news",
    records: hasEnded ? [] : [record],
    ended: hasEnded ? [{ record, agoMs: 0 }] : [],
    accusations: [],
  };
}

/**
 * A claim that the victim has used sequence numbers that lie far ahead. Announcements and inventories have no
 * signature.
 */
export function forgedSequenceClaim(victim: Victim, random: Random): Message {
  const { id: origin, epoch, published } = victim;
  const seen = [1, published + grabbed];
  const claims: Message[] = [
    forgedMessage(victim, random, grabbed),
    { type: "ihave", entries: [{ origin, epoch, seq: published + 1, count: grabbed, tree: origin }] },
    { type: "inventory", isAll: false, epochs: [{ origin, epoch, seen, kept: [] }] },
    { type: "inventory", isAll: false, epochs: [{ origin, epoch, seen, kept: seen }] },
  ];
  return claims[random.below(claims.length)]!;
}
