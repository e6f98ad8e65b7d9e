/**
 * Seals and opens the datagrams of one direction of a connection, with AES-128-GCM.
 *
 * The receiver makes up the key, and offers it on the TCP connection. So a datagram is as private and as authentic as
 * that connection, and is worth nothing on another one, or in the other direction.
 */

import { createCipheriv, createDecipheriv, createSecretKey, type KeyObject } from "node:crypto";
import { repeatMaxBytes } from "../../../protocol/core/links/stream-repair.ts";
import { connectionIdBytes, fieldBytes, headerBytes, tagBytes } from "../../../protocol/wire/native/datagrams.ts";

const algorithm = "aes-128-gcm";
const packetMinBytes = headerBytes + fieldBytes + tagBytes;
/** A nonce must never be used twice with one key. */
const numberMax = 2 ** 32 - 1;

/** The connection ID of a packet or an offer. */
export function connectionIdOf(bytes: Buffer): number {
  return bytes.readUInt32BE(0);
}

/** Whether a packet has a size that a datagram can have. */
export function isPlausible(packet: Buffer): boolean {
  return packet.length >= packetMinBytes && packet.length <= packetMinBytes + repeatMaxBytes;
}

/** One direction's key and packet numbers. The sender calls only {@link seal}, and the receiver only {@link open}. */
export class DatagramCipher {
  /** The number of the last packet that was sealed or opened. */
  lastNumber = 0;
  readonly #offer: Buffer;
  #key: KeyObject | undefined;

  constructor(offer: Buffer) {
    this.#offer = offer;
  }

  /** Undefined once the packet numbers are used up. */
  seal(content: Uint8Array): Buffer | undefined {
    if (this.lastNumber === numberMax) return undefined;
    const header = Buffer.allocUnsafe(headerBytes);
    this.#offer.copy(header, 0, 0, connectionIdBytes);
    header.writeUInt32BE(++this.lastNumber, connectionIdBytes);
    const cipher = createCipheriv(algorithm, this.#secretKey(), nonceOf(header));
    return Buffer.concat([header, cipher.update(content), cipher.final(), cipher.getAuthTag()]);
  }

  /** The content of a {@link isPlausible | plausible} packet. Undefined if it is forged, replayed or overtaken. */
  open(packet: Buffer): Buffer | undefined {
    const number = packet.readUInt32BE(connectionIdBytes);
    if (number <= this.lastNumber) return undefined;
    const decipher = createDecipheriv(algorithm, this.#secretKey(), nonceOf(packet));
    const content = decipher.setAuthTag(packet.subarray(-tagBytes)).update(packet.subarray(headerBytes, -tagBytes));
    try {
      decipher.final();
    } catch {
      return undefined;
    }
    this.lastNumber = number;
    return content;
  }

  /** Many connections end before their first datagram. */
  #secretKey(): KeyObject {
    this.#key ??= createSecretKey(this.#offer.subarray(connectionIdBytes));
    return this.#key;
  }
}

/** The header, padded with zeros. So the tag covers the header too. */
function nonceOf(packet: Buffer): Buffer {
  return Buffer.concat([packet.subarray(0, headerBytes)], 12);
}
