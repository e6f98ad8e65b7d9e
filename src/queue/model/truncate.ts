/** Shortens strings that are stored. */

/** The beginning of a string. It is a copy, because a slice would keep the whole string in memory, uncounted. */
export function truncate(text: string, characters: number): string {
  return text.length <= characters ? text : Buffer.from(text.slice(0, characters)).toString();
}
