/** Ids, addresses, neighbors and batches for tests, made from numbers. */

import type { LinkId } from "../../src/protocol/core/effects.ts";
import { type Address, joinAddress } from "../../src/protocol/core/model/address.ts";
import { type Batch, NewBatch } from "../../src/protocol/core/model/batch.ts";
import { type Contact, type Neighbor, type PeerId, parsePeerId } from "../../src/protocol/core/model/identity.ts";
import { type Random, seededRandom } from "../../src/protocol/core/random.ts";

/** Ids sort like their numbers. */
export function idOf(number: number): PeerId {
  return parsePeerId(number.toString(16).padStart(32, "0"))!;
}

/** The last digits are spread, as those of real ids are. */
export function spreadIdOf(number: number): PeerId {
  const digits = (Math.imul(number + 1, 0x9e37_79b1) >>> 0).toString(16).padStart(8, "0");
  return parsePeerId(number.toString(16).padStart(24, "0") + digits)!;
}

export function randomId(random: Random): PeerId {
  return parsePeerId(
    Array.from({ length: 4 }, () => random.below(0x1_0000_0000).toString(16).padStart(8, "0")).join(""),
  )!;
}

/** A contact with a random id. */
export function contactOf(randomSeed: number, number: number): Contact {
  return { id: randomId(seededRandom(randomSeed * 1_000_003 + number)), address: addressOf(0x3_0000 + number) };
}

export function neighborOf(slot: number, link: LinkId): Neighbor {
  const address = `10.9.0.${slot}:7000` as Address;
  return { contact: { id: spreadIdOf(slot), address }, link, slot, epoch: 1, since: 0, ip: `10.9.0.${slot}`, rttMs: 0 };
}

/** 10.0.0.1:5000, 10.0.0.2:5000, … */
export function addressOf(number: number): Address {
  return joinAddress(`10.${(number >> 16) & 255}.${(number >> 8) & 255}.${number & 255}`, 5000)!;
}

/** A batch of `count` messages on the topic `t`. */
export function batch(origin: number | PeerId, epoch: number, seq: number, payloadBytes = 0, count = 1): Batch {
  const id = typeof origin === "number" ? idOf(origin) : origin;
  const contents = Array.from({ length: count }, () => ({ topic: "t", payload: new Uint8Array(payloadBytes) }));
  return new NewBatch({ origin: id, epoch, seq, publishedAt: 0, address: "127.0.0.1:6001" as never }, contents);
}
