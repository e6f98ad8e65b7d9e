/** Explains why a folder that takes plain files can't be a data directory. */
import { fileTrouble } from "../file-trouble.ts";

/** What to do about an {@link UnfitFolderError}. */
export const unfitRemedy = "use a local disk or a volume, and with Docker Desktop a named volume";

/**
 * A file could be written into a folder, but a socket or a link could not. File systems refuse those with nearly any
 * error code, such as EPERM, EACCES, EIO or ENOSYS, so the code does not decide.
 */
export class UnfitFolderError extends Error {
  /** The message without its remedy. */
  readonly problem: string;

  constructor(lacks: "Unix sockets" | "hard links", cause: NodeJS.ErrnoException) {
    const problem = `its file system has no ${lacks}, or this process may not create them (${reasonOf(cause)})`;
    super(`${problem}: ${unfitRemedy}`, { cause });
    this.problem = problem;
  }
}

function reasonOf(error: NodeJS.ErrnoException): string {
  const trouble = fileTrouble(error);
  return error.code === undefined || trouble.includes(error.code) ? trouble : `${error.code}: ${trouble}`;
}
