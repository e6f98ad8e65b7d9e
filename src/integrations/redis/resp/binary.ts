/**
 * Any bytes as a string, one character for each byte. Unlike buffers, such strings can be keys of a map, and are cheap
 * to cut and to join.
 */
export type Binary = string;

/** The bytes of a string, in memory of their own. */
export function bytesOf(binary: Binary): Buffer {
  return Buffer.from(binary, "latin1");
}

/** Copies a string for long-term storage. A slice would keep its whole request in memory. */
export function copyOf(binary: Binary): Binary {
  return bytesOf(binary).toString("latin1");
}

/** A whole number as Redis reads it: in 64 bits, without `+`, spaces or leading zeros. Undefined for other text. */
export function integerOf(text: Binary): number | undefined {
  if (!/^(?:0|-?[1-9]\d{0,18})$/.test(text)) return undefined;
  return text.length < 19 || BigInt.asIntN(64, BigInt(text)) === BigInt(text) ? Number(text) : undefined;
}
