/** Keeps payloads out of logs and traces. Parsers, validators and applications all quote their input in errors. */

const placeholder = "[payload]";
/** Searching a larger payload would stall the event loop, so the whole message is withheld. */
const searchedMaxBytes = 1_048_576;
/** Shorter words, such as "is" or "0", would match by chance. */
const words = /[\p{L}\p{N}]{3,}/gu;
/** What `JSON.parse` quotes in Node.js and Deno, and in Bun. The excerpt may begin or end inside a word. */
const parserExcerpt = /(?:Unexpected token |").{0,200}(?= is not valid JSON)|(?<=JSON Parse error: ).*/s;
/** Field names belong to the schema, and an error is of little use without them. */
const fieldNames = /"[a-z_]+"\s*:/gi;
/** These reveal nothing, and without them an error may say the opposite. */
const keptWords: ReadonlySet<string> = new Set(["not", "cannot", "the", "and", "for", "null", "undefined"]);
const jsonEscapes = /\\(?:u([\da-f]{4})|[bfnrt])/gi;
const decoder = new TextDecoder();

/** The payloads of the calls that interceptors are given, for redacting the errors of these calls. */
export const outgoingPayloads = new WeakMap<object, Uint8Array | string>();

/** Replaces each word of an error message that also occurs in the payload. Encoded or derived values are not found. */
export function redactPayload(message: string, payload: Uint8Array | string): string {
  if (payload.length > searchedMaxBytes) return "[withheld: the message may quote a large payload]";
  const raw = (typeof payload === "string" ? payload : decoder.decode(payload)).replace(fieldNames, " ");
  const unescaped = raw.replace(jsonEscapes, (_escape, hex: string | undefined) =>
    hex === undefined ? " " : String.fromCharCode(Number.parseInt(hex, 16)),
  );
  const candidates = new Set(message.match(words));
  const quoted = new Set<string>();
  for (const text of new Set([raw, unescaped])) {
    for (const word of text.match(words) ?? []) if (candidates.has(word)) quoted.add(word);
  }
  // A long word may be a truncated value, such as the start of a token.
  const isQuoted = (word: string): boolean => quoted.has(word) || (word.length >= 8 && raw.includes(word));
  return message
    .split(parserExcerpt, 2)
    .map((part) => part.replace(words, (word) => (isQuoted(word) && !keptWords.has(word) ? placeholder : word)))
    .join(placeholder)
    .replace(/\[payload\](?:.{0,4}\[payload\])+/g, placeholder);
}
