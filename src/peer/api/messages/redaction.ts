/** Keeps payloads out of logs and traces. Parsers, validators and applications all quote their input in errors. */
import { isTransferred } from "./payload.ts";

const placeholder = "[payload]";
/** Searching a larger payload would stall the event loop, so the whole message is withheld. */
const searchedMaxBytes = 1_048_576;
/**
 * Matches words of at least three characters. Shorter ones, such as "is" or "0", would occur in a payload by chance.
 */
const words = /[\p{L}\p{N}]{3,}/gu;
/**
 * Matches the excerpt of the input in an error of `JSON.parse`, in the formats of Node.js, Deno and Bun. The excerpt
 * may begin or end inside a word.
 */
const parserExcerpt = /(?:Unexpected token |").{0,200}(?= is not valid JSON)|(?<=JSON Parse error: ).*/s;
/** Matches JSON keys, which are not redacted: they belong to the schema, and errors are of little use without them. */
const fieldNames = /"[a-z_]+"\s*:/gi;
/**
 * Common words in error messages, which are never redacted. A payload with prose, such as an email, contains many of
 * them by chance. They reveal next to nothing, and removing a word like "not" would invert an error's meaning.
 */
const keptWords: ReadonlySet<string> = new Set(
  `not cannot could the and for with from was has null undefined error failed invalid unknown unexpected missing found
  connect connection refused reset closed timeout timed out socket hang read write fetch request response status code
  server service host network unavailable unreachable denied too many certificate expired getaddrinfo
  http https smtp imap mail api www`.split(/\s+/),
);
const networkCode = "E(?:CONN[A-Z]+|TIMEDOUT|NOTFOUND|AI_AGAIN|HOSTUNREACH|NETUNREACH|ADDR[A-Z]+|PIPE)";
const label = "[a-z\\d][a-z\\d-]{0,62}";
/**
 * A host and its port: any name after the code of a network error, an IPv4 address, or a name in a common domain.
 * Other names with dots may be file names or tokens.
 */
const endpoint = [
  `(?<=\\b${networkCode} )${label}(?:\\.${label})*(?=:\\d|\\.?$)`,
  `(?<=\\b${networkCode} )${label}(?:\\.${label})+`,
  "\\d{1,3}(?:\\.\\d{1,3}){3}",
  `(?:${label}\\.)+(?:com|org|net|io|dev|cloud|local|internal|test)`,
].join("|");
/**
 * Matches endpoints, error codes and HTTP statuses as whole units. Checked word by word, they would be redacted
 * whenever the payload has an unrelated address with the same domain or numbers.
 */
const diagnosis = `(?<![\\w.-])(?:(${endpoint})(?::\\d{1,5})?|${networkCode}|(?:HTTP|status(?: code)?) [1-5]\\d\\d)(?![\\p{L}\\p{N}_@-])`;
const diagnosesAndWords = new RegExp(`(${diagnosis})|${words.source}`, "gu");
/** The hosts of mail addresses and URLs. */
const addressHosts = /(?<=@|:\/\/)[a-z\d.-]+/gi;
const ipAddress = /^[\d.]+$/;
const urlPassword = /(?<=:\/\/[^\s/:@]*:)[^\s/]+(?=@)/g;
const jsonEscapes = /\\(?:u([\da-f]{4})|[bfnrt])/gi;
const decoder = new TextDecoder();

/** The payloads of the calls that interceptors are given, for redacting the errors of these calls. */
export const outgoingPayloads = new WeakMap<object, Uint8Array | string>();

/**
 * Replaces each word of an error message that also occurs in the payload, and the passwords of URLs. Encoded or derived
 * values are not found.
 */
export function redactPayload(message: string, payload: Uint8Array | string): string {
  if (payload.length > searchedMaxBytes) return "[withheld: the message may quote a large payload]";
  if (typeof payload !== "string" && isTransferred(payload))
    return "[withheld: the message may quote a transferred payload]";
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
  const isKept = (word: string): boolean => keptWords.has(word.toLowerCase());
  const hideQuoted = (word: string): string => (isQuoted(word) && !isKept(word) ? placeholder : word);
  const isValue = (word: string): boolean => !isKept(word) && (raw.trim() === word || raw.includes(`"${word}"`));
  const addressWords = new Set(raw.match(addressHosts)?.join(" ").match(words));
  // An error that names smtp.example.org does not quote ann@example.org, and nearby IPs share most of their numbers, so
  // those parts stay. The rest of a host is redacted like any word, because hosts often contain names or tokens.
  const redactHost = (host: string): string => {
    if ([raw, unescaped].some((text) => patternOf(host).test(text))) return placeholder;
    const domainStart = host.search(/[^.]+\.[^.]+$|$/);
    return host.replace(/[^.]{3,}/g, (part, offset: number) => {
      // The words of a value such as "jo-li" are too short to be found, so each label is first compared as a whole.
      if (isValue(part)) return placeholder;
      return part.replace(words, (word) => {
        const isShared = ipAddress.test(host) || (offset >= domainStart && addressWords.has(word));
        return isShared && !isValue(word) ? word : hideQuoted(word);
      });
    });
  };
  const redact = (match: string, diagnosis: string | undefined, host: string | undefined): string => {
    if (diagnosis === undefined) return hideQuoted(match);
    if (host === undefined) return match;
    return redactHost(host) + match.slice(host.length).replace(words, hideQuoted);
  };
  return withoutPasswords(message)
    .split(parserExcerpt, 2)
    .map((part) => part.replace(diagnosesAndWords, redact))
    .join(placeholder)
    .replace(/\[payload\](?:.{0,4}\[payload\])+/g, placeholder);
}

/** Hides the passwords of URLs. Call it before cutting a message, because only the `@` after a password marks it. */
export function withoutPasswords(message: string): string {
  return message.replace(urlPassword, "***");
}

/** Matches a host in a string, but not as part of a longer word. */
function patternOf(host: string): RegExp {
  return new RegExp(`(?<![a-z\\d])${host.replaceAll(".", "\\.")}(?![a-z\\d])`, "i");
}
