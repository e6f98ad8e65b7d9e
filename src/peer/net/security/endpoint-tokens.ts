/** Finds the two tokens of an admin endpoint in the environment, and reloads tokens whose files change. */
import { HearsayError } from "../../api/errors.ts";
import { warnOfQuotes } from "./quotes.ts";
import { type FollowedToken, followTokenFile, readTokenFileSync, tokenIn } from "./token.ts";

/** The variable with the admin token. With the suffix `_FILE`, it names a file. */
export const adminTokenVariable = "HEARSAY_HTTP_TOKEN";

/** The variable with the token that opens only `/metrics`. With the suffix `_FILE`, it names a file. */
export const metricsTokenVariable = "HEARSAY_METRICS_TOKEN";

/** A valid token, as it was at the start. */
export interface FoundToken {
  readonly text: string;
  /** Its file, which is read again when it changes. */
  readonly file?: string;
}

/** The tokens that an endpoint was given. */
export interface FoundTokens {
  readonly admin: FoundToken | undefined;
  readonly metrics: FoundToken | undefined;
}

/** Functions that return the current tokens. */
export interface FollowedTokens {
  readonly token: (() => string) | undefined;
  readonly metricsToken: (() => string) | undefined;
  /** Stops reading the files. */
  close(): void;
}

/**
 * The token in a variable, or in the file that `<variable>_FILE` names. Both may be set if they agree, because a
 * container's entry point often copies the file into the variable.
 *
 * @param read - reads a variable. The default throws if Deno denies access, because ignoring the admin token would
 *   lock out the clients that have it
 * @throws HearsayError `bad-option`
 */
export function tokenOfEnvironment(
  variable: string,
  read: (name: string) => string | undefined = (name) => process.env[name],
): FoundToken | undefined {
  const fileVariable = `${variable}_FILE`;
  const [value, file] = [read(variable), read(fileVariable)?.trim()];
  const text = value ? tokenIn(value, `the variable ${variable}`) : undefined;
  if (!file) return text === undefined ? undefined : { text };
  warnOfQuotes(file, fileVariable);
  const stored = readTokenFileSync(file, fileVariable);
  if (text === undefined || text === stored) return { text: stored, file };
  throw new HearsayError("bad-option", `${variable} and ${fileVariable} have different tokens: set only one of them`);
}

/** @throws HearsayError `bad-option` if the tokens are equal, so that the metrics token would open everything */
export function checkDistinct({ admin, metrics }: FoundTokens): void {
  if (admin === undefined || admin.text !== metrics?.text) return;
  throw new HearsayError(
    "bad-option",
    "the metrics token equals the admin token, so it would open everything: generate another one",
  );
}

/**
 * Follows the tokens that come from files. Does not keep the process running.
 *
 * @param warn - called once when a file becomes unusable. Its earlier token stays
 */
export function followTokens({ admin, metrics }: FoundTokens, warn: (message: string) => void): FollowedTokens {
  const followed = [admin, metrics].map((found, index): FollowedToken | undefined => {
    const check = (text: string): void => {
      const other = followed[1 - index];
      checkDistinct({ admin: { text }, metrics: other && { text: other.current() } });
    };
    if (found?.file !== undefined) return followTokenFile(found.file, found.text, warn, check);
    return found && { current: () => found.text, close() {} };
  });
  return {
    token: followed[0]?.current,
    metricsToken: followed[1]?.current,
    close() {
      for (const one of followed) one?.close();
    },
  };
}
