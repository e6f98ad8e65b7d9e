/** Keeps keys and secrets out of messages, when people give them in the place of a file's name or an address. */

const generatedSecret = /hs1_[\w-]{16,}/g;
const pemBlock = /-----BEGIN .*?(?:-----END [A-Z\d ]+-----|$)/gs;
/** PEM in base64, as Kubernetes keeps it. */
const encodedPem = /LS0tLS1CRUdJTi[A-Za-z\d+/=\s]*/g;
const keys: readonly RegExp[] = [generatedSecret, pemBlock, encodedPem];
/** The lines of a PEM key without the first and the last one. */
const bareKey = /^M[A-Za-z\d+/\s]{63,}=*$/;
/**
 * The user and password of a URL or of `user:password@host`, and credentials in a query or fragment. A duration after
 * the `@` does not count as a host, because `hearsay sim` has fault arguments like `20ms:2@10s`.
 */
const urlCredential =
  /(?<=:\/\/)[^\s/]\S*(?=@)|(?<=(?:^|[\s"',])[\w.-]*:)[^\s/\\]+(?=@(?!\d[\d.]*(?:ms|[smh])(?![\w:-]|\.\w)))|(?<=[?&#](?:\w*token|password|secret)=)[^\s&"']+/gi;

const paths: readonly RegExp[] = [
  /^(?:\.{1,2}[/\\]|~\/|[A-Za-z]:[/\\]|\\\\|file:\/*|\$\{?[A-Z_]{3,}\}?\/|%[A-Za-z]+%[/\\])[\w./\\ -]+$/,
  /^(?:\/(?:etc|home|mnt|opt|private|root|run|srv|tmp|usr|Users|var)|\.?secrets?)\/[\w./@ -]+$/,
  /^(?:\/[a-z.][a-z\d._-]+){2,}$/,
  /^[\w./\\-]+\.(?:txt|pem|crt|env|json|ya?ml)$/,
  /^(?:[\w.-]*[/\\])+[\w.-]*\.(?:key|secret|token)$/,
];

/** Whether a string looks like a path. Random secrets don't, although some contain slashes. */
export function isPathLike(text: string): boolean {
  return paths.some((pattern) => pattern.test(text));
}

/** The text if it has PEM, or the decoded text if it is PEM in base64. */
export function pemIn(text: string): string | undefined {
  if (text.includes("-----BEGIN ")) return text;
  return text.trim().search(encodedPem) === 0 ? Buffer.from(text, "base64").toString() : undefined;
}

/** Replaces generated secrets, PEM and the credentials of URLs in a message. */
export function withoutKeys(message: string): string {
  return [...keys, urlCredential].reduce((text, key) => text.replace(key, "(not shown)"), message);
}

/** Whether a string certainly contains a key or secret. */
export function hasKey(text: string): boolean {
  return keys.some((key) => text.search(key) >= 0) || bareKey.test(text.trim());
}

/** An invalid value in quotation marks, unless it looks like a key, or like a random secret in hex or base64. */
export function quotedUnlessKey(text: string, maxLength: number = Number.POSITIVE_INFINITY): string {
  const isRandom = /^[\da-f]{16,}$|^(?=.*[a-z])(?=.*[A-Z])[\w+/-]{16,}=*$/.test(text);
  if (isRandom || hasKey(text)) return "a value that looks like a key or secret";
  const shown = withoutKeys(text);
  return JSON.stringify(shown.length > maxLength ? `${shown.slice(0, maxLength)}…` : shown);
}

/** For messages: the name of a file that should hold a secret. It is left out if it may be the secret itself. */
export function shownFileName(name: string): string {
  const isHarmless = name.length < 16 || isPathLike(name) || /^[\w-]+\.key$/.test(name);
  return isHarmless && !hasKey(name) ? name : "(the name is not shown, because it may be the secret itself)";
}
