/** Validates the token of an admin endpoint, and reads the file that holds it. */
import { HearsayError } from "../../api/errors.ts";
import { readTextFile, readTextFileSync, type TextFileError } from "../platform/text-file.ts";
import { checkCredential } from "./credential.ts";
import { pollPeriodically } from "./file-polling.ts";
import { shownFileName } from "./key-text.ts";
import { type Remedies, withoutOwnNote } from "./public-text.ts";

/** Shortest accepted token, in characters. Shorter ones can be guessed. */
const tokenMinLength = 16;

/** A request's headers have at most 16 KiB, so a larger file is not a token. */
const tokenFileMaxBytes = 65_536;

const remedies: Remedies = {
  path: "give the token itself, or name its file with --http-token-file, --metrics-token-file or a variable that ends in _FILE",
  pem: 'use a random string, such as one from "hearsay secret"',
};

/**
 * The token in a string.
 *
 * @param place - its origin in errors, such as a file's name
 * @throws HearsayError `bad-option` for a string that is short, public, or can't be sent in a header
 */
export function tokenIn(text: string, place: string): string {
  const token = withoutOwnNote(text);
  const subject = `the token in ${place}`;
  if (token.length < tokenMinLength) {
    throw new HearsayError("bad-option", `${subject} is shorter than ${tokenMinLength} characters`);
  }
  checkCredential(token, subject, remedies);
  if (/^[\x21-\x7e]+$/.test(token)) return token;
  throw new HearsayError("bad-option", `${subject} can only have printable ASCII characters, and no spaces`);
}

/** The token in a file. @throws HearsayError `bad-option` if it can't be read, and like {@link tokenIn} */
export async function readTokenFile(file: string): Promise<string> {
  const text = await readTextFile(file).catch((error: TextFileError) => {
    throw unreadable(shownFileName(String(file)), error);
  });
  return tokenIn(text, file);
}

/** Like {@link readTokenFile}. @param variable - the variable that names the file */
export function readTokenFileSync(file: string, variable: string): string {
  let text: string;
  try {
    text = readTextFileSync(file, tokenFileMaxBytes);
  } catch (error) {
    throw unreadable(`${shownFileName(file)}, which ${variable} names`, error as TextFileError);
  }
  return tokenIn(text, file);
}

function unreadable(name: string, { code, message }: TextFileError): HearsayError {
  const reason = code === "ENOENT" ? "there is no such file" : message;
  return new HearsayError("bad-option", `cannot read the token ${name}: ${reason}`);
}

/** The token of a file that is read again every few seconds. */
export interface FollowedToken {
  /** The last valid token of the file. */
  current(): string;
  /** Stops reading the file. */
  close(): void;
}

/**
 * Follows the changes of a token's file. Does not keep the process running.
 *
 * @param used - the token that was read at the start
 * @param warn - called once when the file becomes unusable. The earlier token stays, so the endpoint is never open
 * @param check - throws if a new token must not be used
 */
export function followTokenFile(
  file: string,
  used: string,
  warn: (message: string) => void,
  check: (token: string) => void = () => {},
): FollowedToken {
  let token = used;
  let fault: string | undefined;
  const close = pollPeriodically(async () => {
    const before = fault;
    fault = undefined;
    try {
      const read = await readTokenFile(file);
      check(read);
      token = read;
    } catch (error) {
      fault = (error as Error).message;
      if (fault !== before) warn(`the earlier token stays in use: ${fault}`);
    }
  });
  return { current: () => token, close };
}
