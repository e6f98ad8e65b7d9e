/** Shortens strings that are stored. */

/** Ends a string that was cut, so that nobody takes its beginning for the whole. */
const cutMark = "...";

/**
 * A string in at most this many characters. A shortened one is a copy, because a slice would keep the whole string in
 * memory, uncounted.
 */
export function truncate(text: string, characters: number): string {
  if (text.length <= characters) return text;
  return Buffer.from(text.slice(0, characters - cutMark.length) + cutMark).toString();
}
