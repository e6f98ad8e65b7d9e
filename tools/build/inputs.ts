/** Detects whether the build is up to date, so that consecutive scripts can share it. */
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** A build deletes this file first and writes it last, so an interrupted build never counts. */
const stamp = "dist/inputs.sha256";

/** A hash of all that the build reads. `.dockerignore` lists those paths, because the image is built from them alone. */
export function hashOfInputs(): string {
  const roots = readFileSync(".dockerignore", "utf8").match(/(?<=^!).+/gm) ?? [];
  const hash = createHash("sha256");
  for (const path of roots.flatMap(filesIn)) {
    const bytes = readFileSync(path);
    hash.update(`${path}\0${bytes.length}\0`).update(bytes);
  }
  return hash.digest("hex");
}

function filesIn(path: string): string[] {
  if (!statSync(path).isDirectory()) return [path];
  return readdirSync(path)
    .sort()
    .flatMap((name) => filesIn(join(path, name)));
}

/** Whether a complete build exists for inputs with this hash. */
export function isBuiltFrom(hash: string): boolean {
  return existsSync("lib") && existsSync(stamp) && readFileSync(stamp, "utf8") === hash;
}

/** Records that the build is complete. */
export function markBuiltFrom(hash: string): void {
  writeFileSync(stamp, hash);
}
