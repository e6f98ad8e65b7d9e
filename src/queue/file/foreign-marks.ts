/** Records in a factory's folder which queues belong to other services, as one empty file for each. */

import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { removeFile } from "../../storage/remove-file.js";
import { fileNameOf } from "./file-names.js";
import type { ForeignMarks } from "./queue-folder.js";

/**
 * The marks in a folder. Two processes may share the folder, so each mark is a separate file, which needs no lock.
 *
 * @param report - gets the errors of the disk. The process goes on, because only its successor needs the marks
 */
export function foreignMarksIn(folder: string, report: (path: string, message: string) => void): ForeignMarks {
  const root = resolve(folder, "foreign");
  // Marks omit the `.queue` suffix, so that a search for queue files does not find them.
  const pathOf = (queue: string): string => join(root, fileNameOf(queue).replace(/\.queue$/, ""));
  const change = (queue: string, isMarked: boolean): void => {
    const path = pathOf(queue);
    if (existsSync(path) === isMarked) return;
    try {
      mkdirSync(dirname(path), { recursive: true });
      if (isMarked) writeFileSync(path, "");
      else removeFile(path);
    } catch (error) {
      report(
        path,
        `cannot record which service stores the queue ${JSON.stringify(queue)}: ${(error as Error).message}`,
      );
    }
  };
  return {
    has: (queue) => existsSync(pathOf(queue)),
    add: (queue) => change(queue, true),
    delete: (queue) => change(queue, false),
  };
}
