/** A list of queue names in a JSON file. It holds no jobs, so it is not synced, and its errors are not fatal. */
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { fileTrouble } from "../../storage/file-trouble.js";
import { createFolder, draftOf } from "../../storage/whole-file.js";
import type { NameList } from "./queue-folder.js";

/** The list at a path. A missing or unreadable file is an empty list. @param report - gets the errors of writing */
export function nameListAt(path: string, report: (path: string, message: string) => void): NameList {
  // Processes that share a folder get a new tombstone at the same moment, so each needs a temporary file of its own.
  const draft = draftOf(path);
  let latest: readonly string[] = [];
  const fail = (error: unknown): void => report(path, `cannot write ${path}: ${fileTrouble(error as Error)}`);
  const replace = (): void => {
    try {
      writeFileSync(draft, JSON.stringify(latest), { mode: 0o600 });
      renameSync(draft, path);
    } finally {
      rmSync(draft, { force: true });
    }
  };
  const save = (): void => {
    try {
      if (latest.length === 0) rmSync(path, { force: true });
      else replace();
    } catch (error) {
      fail(error);
    }
  };
  return {
    read() {
      try {
        return JSON.parse(readFileSync(path, "utf8")).filter((name: unknown) => typeof name === "string");
      } catch {
        return [];
      }
    },
    write(names) {
      latest = names;
      // A factory creates its folder with the first file, and may get the tombstones of others before that.
      if (names.length === 0 || existsSync(dirname(path))) save();
      else createFolder(dirname(path)).then(save, fail);
    },
  };
}
