/** Parts of classic texts: fields between colons, addresses, timestamps, and bytes between messages. */
import { ipField } from "../../core/classic.ts";
import { type Address, canonicalIp, joinAddress, parseWireAddress, splitAddress } from "../../core/model/address.ts";

/**
 * Whether more bytes may arrive. They may if the connection is `open`, probably won't if it has gone `quiet`, even less
 * if it has `stalled`, and can't if it has `ended`.
 */
export type Moment = "open" | "quiet" | "stalled" | "ended";

/** Beginning of a connect request. */
export const connectHead = "New Connect Request From:";
/** Beginning of a liveness request. */
export const livenessHead = "Liveness Request:";
/** Identifies a death report, whatever else is in its first field. */
export const deathMark = "Dead Node";
/** Beginning of a death report. */
export const deathHead = `${deathMark}:`;
/** The fixed prefixes (*heads*) of messages. Gossip and registrations have none, and begin with a number or a name. */
export const heads: readonly string[] = [connectHead, livenessHead, deathHead];
/** Beginning of the fourth field of a gossip. */
export const gossipMark = "GOSSIP";

/** Maximum size of a message, except peer lists: the original reads that many bytes at once. */
export const maxClassicMessageBytes = 1024;

/** Maximum length of a timestamp. The original writes some 17 characters. */
const maxTimestampLength = 64;
/** Maximum length of a field that is only passed on. Enough for every host name. */
const maxPlainLength = 255;
/** Maximum length between brackets. An IPv6 address has 45 characters at most, and is checked later. */
const maxBracketLength = 64;

const timestampPattern = /^\d+(?:\.\d*)?$/;
const portPattern = /^[1-9]\d{0,4}$/;
const digitsPattern = /^\d+$/;

/** NUL, CR, LF and `~`: some programs write them between or after messages. */
export function isSeparator(code: number): boolean {
  return code === 0 || code === 10 || code === 13 || code === 126;
}

/** Index of the first character from `at` on that is not a separator, space or tab. */
export function skipSeparators(text: string, at: number): number {
  let index = at;
  while (index < text.length && (isSeparator(text.charCodeAt(index)) || isBlank(text.charCodeAt(index)))) index++;
  return index;
}

/** Removes the separators at the end of a string. */
export function stripSeparators(text: string): string {
  let end = text.length;
  while (end > 0 && isSeparator(text.charCodeAt(end - 1))) end--;
  return text.slice(0, end);
}

/**
 * Splits a string at its colons, but not inside `[…]`, so that an IPv6 address is one field. The last of at most
 * `limit` fields has the rest of the text, with its colons. An unclosed bracket extends to the end of the text, because
 * the rest of the address may not have arrived yet, and its colons must not start further fields.
 */
export function splitFields(text: string, limit: number): string[] {
  const fields: string[] = [];
  let start = 0;
  let index = 0;
  while (index < text.length && fields.length < limit - 1) {
    const code = text.charCodeAt(index);
    if (code === 58) {
      fields.push(text.slice(start, index));
      start = index + 1;
    }
    index = code === 91 ? bracketEnd(text, index) : index + 1;
  }
  fields.push(text.slice(start));
  return fields;
}

/** Whether the text is a time: seconds since 1970, as a decimal number of at most 64 characters. */
export function isTimestamp(text: string): boolean {
  return text.length <= maxTimestampLength && timestampPattern.test(text);
}

/**
 * Whether the text is a number from 1 to 99999 without leading zeros. {@link readAddress} checks the limit of ports.
 */
export function looksLikePort(text: string): boolean {
  return portPattern.test(text);
}

/**
 * Whether a field can safely be passed on: short, no control characters, and no commas, which separate list elements.
 */
export function isPlain(text: string): boolean {
  if (text.length > maxPlainLength) return false;
  for (let index = 0; index < text.length; index++) {
    const code = text.charCodeAt(index);
    if (code < 0x20 || code === 0x2c || (code >= 0x7f && code < 0xa0)) return false;
  }
  return true;
}

/** Parses an address from its IP and port fields. Undefined if it is invalid. IPv6 must be in brackets. */
export function readAddress(ip: string, port: string): Address | undefined {
  if (!looksLikePort(port) || !isIpOrName(ip)) return undefined;
  return joinAddress(ip, Number(port));
}

/** The address in an element of a peer list. */
export function readListElement(text: string): Address | undefined {
  const address = parseWireAddress(text);
  return address !== undefined && isIpOrName(splitAddress(address).ip) ? address : undefined;
}

/**
 * Whether a field can be an IP or a name. A number alone is not a name here, but the beginning of a gossip's timestamp.
 */
export function isIpOrName(text: string): boolean {
  const ip = canonicalIp(text);
  return ip !== undefined && !digitsPattern.test(ip);
}

/**
 * Puts an IPv6 address in brackets, unless it came from a message and has them already. Such a field is sent back
 * unchanged.
 */
export function bracketed(ip: string): string {
  return ip.startsWith("[") ? ip : ipField(ip);
}

function isBlank(code: number): boolean {
  return code === 32 || code === 9;
}

/**
 * Index after the brackets that open here, or of the next character if these are not the brackets of an IPv6 address.
 */
function bracketEnd(text: string, open: number): number {
  for (let index = open + 1; index <= open + maxBracketLength; index++) {
    if (index >= text.length) return text.length;
    const code = text.charCodeAt(index);
    if (code === 93) return index + 1;
    const hex = (code >= 48 && code <= 57) || (code >= 65 && code <= 70) || (code >= 97 && code <= 102);
    if (!hex && code !== 58 && code !== 46) return open + 1;
  }
  return open + 1;
}
