/** A project with a copy of the built package. Deno, Wine and permission models treat a linked one differently. */
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { tempFolder } from "../support/cleanup.ts";

/** Creates the project with these files. @returns its folder */
export function projectWith(files: Readonly<Record<string, string>>): string {
  const folder = tempFolder();
  for (const part of ["lib", "package.json"])
    cpSync(part, join(folder, "node_modules/hearsay", part), { recursive: true });
  writeFileSync(join(folder, "package.json"), '{ "dependencies": { "hearsay": "*" } }');
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  return folder;
}
