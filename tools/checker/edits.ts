/** Patches source text while it is bundled. The files on disk never change. */

/** A replacement in one source file. */
export interface Edit {
  /** A path from the root of the repository. */
  readonly file: string;
  /** Must occur exactly once in the file. */
  readonly from: string;
  readonly to: string;
}

/** Applies those of the edits that belong to this file. Throws if one of them no longer matches. */
export function applyEdits(file: string, source: string, edits: readonly Edit[]): string {
  let code = source;
  for (const { from, to } of edits.filter((edit) => edit.file === file)) {
    const parts = code.split(from);
    if (parts.length !== 2) throw new Error(`${file} must contain this exactly once: ${from}`);
    code = parts.join(to);
  }
  return code;
}
