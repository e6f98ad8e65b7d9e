/** An application of BullMQ in a folder of its own, with the built package. */
import { mkdirSync, symlinkSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { projectWith } from "../../environments/project.ts";

/** Makes a package of this repository's `node_modules`, or of another one, available in a folder. */
export function linkPackage(folder: string, name: string, from = "node_modules"): void {
  const link = join(folder, "node_modules", name);
  mkdirSync(dirname(link), { recursive: true });
  symlinkSync(resolve(from, name), link);
}

/** @param from - the `node_modules` that has its BullMQ. @returns its folder */
export function bullProject(files: Readonly<Record<string, string>>, from?: string): string {
  const folder = projectWith(files);
  linkPackage(folder, "bullmq", from);
  return folder;
}
