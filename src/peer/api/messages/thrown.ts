/** Turns what a handler has thrown into text. */

/** Maximum length of an error message that is sent to the asking peer, in characters. */
export const errorCharactersMax = 1_000;

/** The message of whatever a handler has thrown. */
export function textOf(error: unknown, thrower = "responder"): string {
  try {
    return String(error instanceof Error ? error.message : error);
  } catch {
    return `the ${thrower} threw a value that can't be converted to a string`;
  }
}
