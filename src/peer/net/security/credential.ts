/** The one check for a network's secret, the token of an admin endpoint, and the password of the Redis port. */
import { HearsayError } from "../../api/errors.ts";
import { publicTextFault, type Remedies } from "./public-text.ts";
import { type Warn, warnOfQuotes } from "./quotes.ts";

/**
 * Refuses a credential that others could guess, and warns of quotation marks around it. No message repeats the text.
 *
 * @param place - the subject of the messages, such as `the token in token.txt`
 * @throws HearsayError `bad-option` for public text, and for bytes that are not text
 */
export function checkCredential(text: string, place: string, remedies: Remedies, warn?: Warn): void {
  const fault = encodingFault(text) ?? publicTextFault(text, remedies);
  if (fault !== undefined) throw new HearsayError("bad-option", `${place} ${fault}`);
  warnOfQuotes(text, place, warn);
}

/**
 * Detects text that was damaged by a lossy encoding. Such an encoding replaces all unknown characters with the same
 * character, so different passphrases become equal.
 */
function encodingFault(text: string): string | undefined {
  // Control characters other than white space indicate binary data, or UTF-16 without a byte order mark.
  if (/[\uFFFD\p{Cs}]|(?!\s)\p{Cc}/u.test(text)) {
    return "is not UTF-8 text, or has control characters: save it as UTF-8, and encode random bytes in base64";
  }
  const letters = text.replace(/\s/g, "");
  const isMostlyLost = letters.replaceAll("?", "").length < letters.length / 2;
  return isMostlyLost
    ? "is mostly question marks, because an encoding has lost its letters: save it as UTF-8"
    : undefined;
}
