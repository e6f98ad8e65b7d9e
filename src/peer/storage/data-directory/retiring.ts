/**
 * Records that a data directory is going away. It is a file, because the directory's holder may change or restart, and
 * would otherwise take its vote back.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { createFolder, removeFile } from "../whole-file.ts";
import { createOnce, layoutOf } from "./layout.ts";

const pathIn = (directory: string): string => join(layoutOf(directory).profile, "retiring");

/** Whether a directory is marked as retiring. */
export function readRetiring(directory: string): boolean {
  return existsSync(pathIn(directory));
}

/** Sets or removes the mark, so that the change survives a power loss. @throws the errors of Node.js as a rejection */
export async function writeRetiring(directory: string, isRetiring: boolean): Promise<void> {
  if (!isRetiring) return removeFile(pathIn(directory));
  await createFolder(layoutOf(directory).profile, 0o700);
  await createOnce(pathIn(directory), "");
}
