/** Reads the secrets of an option, a variable or a file, and refuses public text. */
import { HearsayError } from "../../api/errors.ts";
import { readTextFile } from "../platform/text-file.ts";
import { checkCredential } from "./credential.ts";
import { hasKey, shownFileName } from "./key-text.ts";
import { isOwnNote, type Remedies, withoutOwnNote } from "./public-text.ts";
import type { Warn } from "./quotes.ts";
import { secretPrefix } from "./secret.ts";

const remedies: Remedies = {
  path: "give the secret itself, or name its file with secret: { file }, --secret-file or HEARSAY_SECRET_FILE",
  pem: 'use the option tls or --tls-cert for certificates, or a secret from "hearsay secret"',
};

/**
 * The secret in the text of an option or variable.
 *
 * @param place - its name in errors
 * @throws HearsayError `bad-option` for public text
 */
export function secretIn(text: string, place: string, warn?: Warn): string {
  // If there is nothing but the note, keep it, so that the error says "diagnostic output" instead of "too short".
  const secret = withoutOwnNote(text) || text;
  checkCredential(secret, place, remedies, warn);
  return secret;
}

/**
 * The secrets in a file, one on each line. Blank lines, comments (`#`) and the note of `hearsay secret` are ignored.
 *
 * @param variable - the variable that names the file, if no option does
 * @throws HearsayError `bad-option` if the file can't be read, has no secret, or has public text
 */
export async function readSecrets(file: string, warn?: Warn, variable?: string): Promise<readonly string[]> {
  const name = String(file);
  const text = await readTextFile(file).catch(({ message }: Error) => {
    const origin = variable === undefined ? "" : `, which ${variable} names,`;
    const fault =
      name.startsWith(secretPrefix) || hasKey(name)
        ? `${variable ?? "secret.file"} must be the name of a file, not the secret itself`
        : `the secret's file ${shownFileName(name)}${origin} can't be read: ${message}`;
    throw new HearsayError("bad-option", fault);
  });
  const secrets = text.split("\n").flatMap((whole, index) => {
    const line = whole.trim();
    return line === "" || line.startsWith("#") || isOwnNote(line)
      ? []
      : secretIn(line, `line ${index + 1} of ${name}`, warn);
  });
  if (secrets.length > 0) return secrets;
  throw new HearsayError("bad-option", `there is no secret in ${name}`);
}
