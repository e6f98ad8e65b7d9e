/** Readable messages for file system errors. */

/** What is wrong with a file, in plain words. */
export function fileTrouble(error: Error & { readonly code?: string | undefined }): string {
  return fileTroubles[error.code ?? ""] ?? error.message;
}

const fileTroubles: Readonly<Record<string, string>> = {
  EACCES: "not allowed",
  EPERM: "not allowed",
  EROFS: "the file system is read-only",
  EISDIR: "there is a folder of that name",
  EEXIST: "there is a file where its folder should be",
  ENOTDIR: "there is a file where its folder should be",
  EMFILE: "this process has too many open files",
  EBUSY: "another program has locked it",
  ENOSPC: "the disk is full",
};
