/**
 * The first bytes of a connection to a relay. The relay pairs the two connections that send the same name (a
 * *meeting*), and forwards all later bytes.
 */
import { preambleMagic } from "./native/preamble.ts";

/**
 * The magic bytes of a relayed connection. They begin like the native preamble, so they can't be confused with another
 * protocol.
 */
export const meetingMagic: readonly number[] = [...preambleMagic.slice(0, -1), 0x4d];

const nameBytes = 16;

/** The size of the magic bytes and the name together. */
export const meetingBytes: number = meetingMagic.length + nameBytes;

/** @param name - 32 hex digits */
export function meetingPreamble(name: string): Uint8Array {
  return Uint8Array.from([...meetingMagic, ...name.match(/../g)!.map((pair) => Number.parseInt(pair, 16))]);
}

/** The name in the first {@link meetingBytes} of a connection. */
export function meetingNameOf(bytes: Uint8Array): string {
  const name = [...bytes.subarray(meetingMagic.length, meetingBytes)];
  return name.map((byte) => byte.toString(16).padStart(2, "0")).join("");
}
