/** Shell quoting for the commands that error messages suggest. */

/** Quotes a name, so that a command with it can be pasted. */
export function shellWord(name: string): string {
  return /^[\w.:/-]+$/.test(name) ? name : `'${name.replaceAll("'", "'\\''")}'`;
}
