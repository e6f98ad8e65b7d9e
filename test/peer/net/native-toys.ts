/**
 * Fixtures for tests of native links: a scripted core that records its inputs, and a remote end that sends raw bytes.
 */

import type { Refusal } from "../../../src/peer/net/connections/refusals.ts";
import type { DialectOptions } from "../../../src/peer/net/driver/dialect-options.ts";
import { Driver } from "../../../src/peer/net/driver/driver.ts";
import type { ClassicMessage } from "../../../src/protocol/core/classic.ts";
import type { Core, Dialect, DownReason, Effects, LinkId } from "../../../src/protocol/core/effects.ts";
import type { Address } from "../../../src/protocol/core/model/address.ts";
import { NewBatch } from "../../../src/protocol/core/model/batch.ts";
import type { PeerId } from "../../../src/protocol/core/model/identity.ts";
import type { Message, NativeGossip } from "../../../src/protocol/core/model/message.ts";
import { encodeNative, NativeReader, nativePreamble } from "../../../src/protocol/wire/native.ts";
import { atEnd } from "../../support/cleanup.ts";
import { until } from "../../support/patience.ts";
import type { Wire } from "../../support/sockets.ts";

type AnyMessage = Message | ClassicMessage;

/** What a toy does when a message arrives. */
export type Reaction = (toy: ToyCore, link: LinkId, message: AnyMessage) => void;

/** A core that does only what the test scripts. */
export class ToyCore implements Core<AnyMessage> {
  readonly effects: Effects<AnyMessage, string>;
  /** All inputs except messages: `up 1 native`, `ended 1`, `down 1 reset`, `congested 1 true`. */
  readonly told: string[] = [];
  readonly messages: AnyMessage[] = [];
  nextWake = Number.POSITIVE_INFINITY;
  /** Whether to close a link as soon as the other side has ended it. */
  closesEnded = true;
  readonly #reaction: Reaction;

  constructor(effects: Effects<AnyMessage, string>, reaction: Reaction) {
    this.effects = effects;
    this.#reaction = reaction;
  }

  linkUp(_now: number, link: LinkId, _remote: Address, dialect: Dialect): void {
    this.told.push(`up ${link} ${dialect}`);
  }

  linkEnded(_now: number, link: LinkId): void {
    this.told.push(`ended ${link}`);
    if (this.closesEnded) this.effects.close(link);
  }

  linkDown(_now: number, link: LinkId, reason: DownReason): void {
    this.told.push(`down ${link} ${reason}`);
  }

  receive(_now: number, link: LinkId, message: AnyMessage): void {
    this.messages.push(message);
    this.#reaction(this, link, message);
  }

  congested(_now: number, link: LinkId, isCongested: boolean): void {
    this.told.push(`congested ${link} ${isCongested}`);
  }

  wake(): void {
    this.nextWake = Number.POSITIVE_INFINITY;
  }
}

/** A toy core on a real port, and its driver's reports. */
export interface ToyOnStage {
  readonly driver: Driver<ToyCore, string>;
  readonly core: ToyCore;
  readonly port: number;
  readonly address: Address;
  readonly turned: Refusal[];
  /** Sends from outside, as an application does. */
  send(link: LinkId, ...messages: AnyMessage[]): void;
}

/** Starts a toy; it crashes at the end of the test. */
export async function startToy(
  options: Partial<DialectOptions> = {},
  reaction: Reaction = () => {},
): Promise<ToyOnStage> {
  const turned: Refusal[] = [];
  const owner = { event() {}, onRefusal: (one: Refusal) => void turned.push(one) };
  const driver = await Driver.start<ToyCore, string>(
    { port: 0, host: "127.0.0.1", dialects: ["native", "classic"], ...options },
    owner,
    (effects) => new ToyCore(effects, reaction),
  );
  atEnd(() => driver.crash());
  return {
    driver,
    core: driver.core,
    port: driver.port,
    address: `127.0.0.1:${driver.port}` as Address,
    turned,
    send: (link, ...messages) =>
      driver.call((core) => {
        for (const message of messages) core.effects.send(link, message);
      }),
  };
}

/** Connects two toy cores, and returns the dialer's link ID. */
export async function linked(dialer: ToyOnStage, acceptor: ToyOnStage): Promise<LinkId> {
  const link = dialer.driver.call((core) => core.effects.dial(acceptor.address));
  await until(
    () => dialer.core.told.length > 0 && acceptor.core.told.length > 0,
    () => `both are up: ${dialer.core.told} / ${acceptor.core.told}`,
  );
  return link;
}

/** Decodes what a raw connection has received. Throws if the bytes are invalid. */
export function heardOn(wire: Wire): Message[] {
  const { messages, refusal } = new NativeReader().push(Uint8Array.from(wire.bytes));
  if (refusal !== undefined) throw new Error(refusal.message);
  return messages;
}

/** A probe. */
export function probe(nonce: number): Message {
  return { type: "probe", nonce };
}

/** A gossip frame with a payload of this size. */
export function gossip(seq: number, payloadBytes: number): NativeGossip {
  const origin = "00112233445566778899aabbccddeeff" as PeerId;
  const address = "127.0.0.1:6001" as Address;
  const head = { origin, epoch: 1_731_234_567_000, seq, publishedAt: 1_731_234_567_890, address };
  const batch = new NewBatch(head, [{ topic: "t", payload: new Uint8Array(payloadBytes).fill(seq) }]);
  return { type: "gossip", tree: origin, round: 1, batch };
}

/** One direction of a connection: the preamble, and these messages. */
export function spoken(...messages: readonly Message[]): Uint8Array {
  return Buffer.concat([nativePreamble(), ...messages.map(encodeNative)]);
}

/** Splits the bytes at these offsets. */
export function cutAt(bytes: Uint8Array, places: readonly number[]): Uint8Array[] {
  const cuts = [...new Set(places.map((place) => place % bytes.length))].sort((a, b) => a - b);
  return [...cuts, bytes.length]
    .map((end, index) => bytes.subarray(cuts[index - 1] ?? 0, end))
    .filter((piece) => piece.length > 0);
}
