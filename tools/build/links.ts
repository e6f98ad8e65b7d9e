/** Links in the Markdown pages, which the package and the site both rewrite. */

/** Replaces each relative target of a link or picture, with its anchor. Blocks of code stay as they are. */
export function withTargets(markdown: string, replace: (target: string) => string): string {
  return markdown.replace(/^ *```[\s\S]*?^ *```$|(?<=\]\()(?!\w+:|#)([^)]+)/gm, (code, target?: string) =>
    target === undefined ? code : replace(target),
  );
}

/**
 * Whether a path is one of the library's sources. The package lacks them, but the manual may link to them for their
 * doc comments, because `for-npm.ts` points those links at GitHub.
 */
export function isSource(path: string): boolean {
  return path.startsWith("src/");
}
