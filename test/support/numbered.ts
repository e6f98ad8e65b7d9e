/** Ids, addresses and batches for tests, made from numbers. */
import { type Address, joinAddress } from "../../src/core/address.js";
import { type Batch, NewBatch } from "../../src/core/batch.js";
import { type PeerId, parsePeerId } from "../../src/core/identity.js";

/** Ids sort like their numbers. */
export function idOf(number: number): PeerId {
  return parsePeerId(number.toString(16).padStart(32, "0"))!;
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
