/** Finds the name that someone meant to type. */
import { distance } from "fastest-levenshtein";

/**
 * The known name that needs the fewest edits, ignoring case. Of equally near names, the first wins.
 *
 * @param editsMax - a name that needs more edits is another word, not a typing error. Two swapped letters count as two
 * @returns undefined if no known name is that near
 */
export function nearestName(given: string, known: Iterable<string>, editsMax = 2): string | undefined {
  let nearest: string | undefined;
  let fewest = editsMax + 1;
  for (const name of known) {
    const edits = distance(given.toLowerCase(), name.toLowerCase());
    if (edits < fewest) [nearest, fewest] = [name, edits];
  }
  return nearest;
}
