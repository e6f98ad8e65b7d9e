/**
 * Recognizes public text, such as a file name or a placeholder, that was passed as a secret by mistake. The network
 * would work, but anybody could join it. The patterns are narrow, because a random secret must never match. For
 * example, one in 64 base64 secrets begins with a slash, like a path.
 */

import { isVisibleFile } from "../platform/permissions.ts";
import { hasKey, isPathLike, pemIn } from "./key-text.ts";

/** The note that `hearsay secret` prints on stderr. Files that were written up to release 0.5 say "mark". */
const note = /^Its\s(?:fingerprint|mark)\sis\s[0-9a-f]{16}\.\s/;

/** References that a shell, a template or a secret manager should have replaced. */
const placeholders: readonly RegExp[] = [
  /^\$?\$\{[A-Za-z_][\w.]*(?:[:?-].*)?\}$/,
  /^\$(?:env:\w+|[A-Z][A-Z\d]*(?:_[A-Z\d]+)+|[A-Z]*(?:SECRET|TOKEN)[A-Z]*|[a-z]+(?:_[a-z]+)+)$/,
  /^\$\((?:[A-Za-z_]+|[a-z]+ .+|< ?[\w./~-]+)\)$|^`[a-z]+ .+`$/,
  /^(%|__)[A-Z][A-Z\d_]*\1$/,
  /^[$#]?\{\{.+\}\}$|^<%=.+%>$|^#\{[\w.]+\}#?$/,
  /^<[A-Za-z _-]+>$/,
  /^(?:process\.env\.\w+|HEARSAY_[A-Z_]+|\[object \w+\])$/,
  /^(?:op:\/\/|vault:\w+\/|ref\+\w+:\/\/|arn:aws[\w-]*:|@Microsoft\.KeyVault\(|projects\/[\w-]+\/secrets\/)/,
];

/** Matches values that Ansible Vault or SOPS has not decrypted. */
const sealed = /^(?:\$ANSIBLE_VAULT;|ENC\[AES256_GCM,)/;

/** What npx, Node.js, Docker and shells add to the output of `hearsay secret 2>&1`. */
const messages: readonly RegExp[] = [
  /^npm (?:warn|notice|error|WARN|ERR!) |^> \S+@\d|^> (?:node|hearsay) /,
  /^\(node:\d+\) |^\(Use `node |^(?:error|warning): \S+ /i,
  /^Unable to find image |: (?:command )?not found$/,
  // Pieces of our note, which a terminal has wrapped or colored.
  /Its (?:fingerprint|mark) is [0-9a-f]{16}|digits of the (?:fingerprint|mark)/,
  /Keep the secret in a|only you can read, and|--secret-file/,
  /^At line:\d+ char:\d+|^\+ (?:CategoryInfo|FullyQualifiedErrorId) /,
];

const publicKey = /^(?:ssh-(?:ed25519|rsa)|ecdsa-sha2-nistp\d+) AAAA/;

/** Whether a line is the note that `hearsay secret > file 2>&1` writes next to the secret. */
export function isOwnNote(line: string): boolean {
  return note.test(line.trim());
}

/** Removes the note of `hearsay secret` from a string, and trims the rest. */
export function withoutOwnNote(text: string): string {
  const lines = text.split("\n").filter((line) => !isOwnNote(line));
  return lines.join("\n").trim();
}

/** The remedies that differ between a secret, a token and a password. */
export interface Remedies {
  /** How to name a file. */
  readonly path: string;
  /** What to do with a key or certificate. */
  readonly pem: string;
}

/**
 * Explains why a value is not secret, and what to do. The message is appended to the name of the value's source, and
 * never quotes the value. Undefined if it may be a secret.
 */
export function publicTextFault(given: string, remedies: Remedies): string | undefined {
  // Docker's --env-file keeps quotation marks.
  const text = given.trim().replace(/^(["'])(.*)\1$/, "$2");
  const matches = (pattern: RegExp) => pattern.test(text);
  if (isPublicPem(text) || matches(publicKey)) return `is a key or certificate, or a part of one: ${remedies.pem}`;
  if (placeholders.some(matches)) {
    return "is a placeholder that was not replaced, so anybody can guess it: check the quoting or the template that sets it";
  }
  if (matches(sealed)) return "is still encrypted: decrypt it first";
  if (messages.some(matches)) return "is a program's diagnostic output: remove it, and leave out 2>&1";
  // A short word may be both a Redis password and, by chance, the name of a folder here.
  const mayBeFile = !hasKey(text) && !/^[\w-]{1,15}$/.test(text);
  if (isPathLike(text) || (mayBeFile && isVisibleFile(text))) return `is the name of a file: ${remedies.path}`;
  return undefined;
}

/** Whether a value is PEM that can't serve as a secret. A complete private key on a single line can. */
function isPublicPem(text: string): boolean {
  const pem = pemIn(text);
  return pem !== undefined && (text.includes("\n") || !/PRIVATE KEY-----.{40,}-----END /s.test(pem));
}
