/** A list of queue names in a JSON file. It holds no jobs, so it is not synced, and its errors are not fatal. */
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { fileTrouble } from "../../../peer/storage/file-trouble.ts";
import { draftOf } from "../../../peer/storage/whole-file.ts";
import type { NameList } from "./queue-folder.ts";

/** The list at a path. A missing or unreadable file is an empty list. @param report - gets the errors of writing */
export function nameListAt(path: string, report: (path: string, message: string) => void): NameList {
  return {
    read() {
      try {
        return JSON.parse(readFileSync(path, "utf8")).filter((name: unknown) => typeof name === "string");
      } catch {
        return [];
      }
    },
    write(names) {
      try {
        if (names.length === 0) rmSync(path, { force: true });
        else replace(path, JSON.stringify(names));
      } catch (error) {
        report(path, `cannot write ${path}: ${fileTrouble(error as Error)}`);
      }
    },
  };
}

function replace(path: string, content: string): void {
  const draft = draftOf(path);
  try {
    writeFileSync(draft, content, { mode: 0o600 });
    renameSync(draft, path);
  } finally {
    rmSync(draft, { force: true });
  }
}
