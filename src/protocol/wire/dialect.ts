/**
 * Detects the protocol of a new connection. One port serves both protocols, and the side that has dialed speaks first.
 */
import type { Dialect } from "../core/effects.ts";
import { meetingMagic } from "./meeting.ts";
import { preambleMagic } from "./native/preamble.ts";

export type { Dialect } from "../core/effects.ts";

/** Type of the record that begins a TLS connection (RFC 8446, 5.1). No classic text begins with it. */
const tlsHandshake = 0x16;

/** Maximum number of bytes that {@link dialectOf} needs. */
export const dialectBytes: number = preambleMagic.length;

/**
 * Detects the protocol by the first bytes of a connection. Consumes nothing.
 *
 * - `native`: the preamble, of any version. The reader refuses other versions.
 * - `tls`: an encrypted connection. Its dialect is known after the handshake.
 * - `meeting`: a peer asks this one to relay a connection.
 * - `classic`: everything else. The reader refuses what is not text.
 * - `unknown-yet`: too few bytes. Call again with more, from the first byte on.
 */
export function dialectOf(bytes: Uint8Array): Dialect | "tls" | "meeting" | "unknown-yet" {
  if (bytes[0] === tlsHandshake) return "tls";
  if (meetingMagic.every((expected, index) => bytes[index] === expected)) return "meeting";
  for (const [index, expected] of preambleMagic.entries()) {
    if (index >= bytes.length) return "unknown-yet";
    if (bytes[index] !== expected) return "classic";
  }
  return "native";
}
