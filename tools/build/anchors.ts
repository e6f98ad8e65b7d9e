/**
 * The anchor of a heading, as on GitHub. The site uses the same anchors, so that links between pages work in both
 * places.
 */
export function anchorOf(heading: string): string {
  return heading
    .trim()
    .toLowerCase()
    .replace(/[^\p{L}\p{M}\p{N}\p{Pc}\- ]/gu, "")
    .replaceAll(" ", "-");
}
