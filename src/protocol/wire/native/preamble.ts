/** The four bytes that both sides of a native connection send first. */

/**
 * Beginning of the preamble. 0xF6 is in no UTF-8 text, so no classic text, HTTP or SSH begins with it. Neither does TLS
 * (0x16), SOCKS (4, 5), a proxy header (0x0D, `P`), MQTT (0x10), telnet (0xFF) or a byte order mark (0xFE, 0xFF).
 */
export const preambleMagic: readonly number[] = [0xf6, 0x48, 0x53];

/** The version of the framing. The version in a hello applies to the contents of the frames instead. */
export const framingVersion = 2;

/**
 * Sent in place of a preamble to a side without an accepted secret: a fatal TLS alert, `handshake_failure` (RFC 8446,
 * 6.2). Hearsay recognizes it, and any TLS client understands it.
 */
export const distrustAlert: readonly number[] = [0x15, 0x03, 0x03, 0x00, 0x02, 0x02, 0x28];

/** The preamble that this program sends and expects. */
export const preamble: readonly number[] = [...preambleMagic, framingVersion];
