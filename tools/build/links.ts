/** Links in the Markdown pages, which the package and the site both rewrite. */

/** Replaces each relative target of a link or picture, with its anchor. Blocks of code stay as they are. */
export function withTargets(markdown: string, replace: (target: string) => string): string {
  return markdown.replace(/^ *```[\s\S]*?^ *```$|(?<=\]\()(?!\w+:|#)([^)]+)/gm, (code, target?: string) =>
    target === undefined ? code : replace(target),
  );
}
