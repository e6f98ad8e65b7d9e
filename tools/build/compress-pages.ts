/**
 * Writes a Brotli copy of the large files of the playground. The package has only these copies
 * (`files` in `package.json`), and `src/http/web-files.ts` decompresses them.
 */
import { readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { brotliCompress } from "node:zlib";

const folders = ["lib/playground/assets", "lib/playground/code"];

/** Writes `<name>.br` beside each script, style sheet and page of source code. */
export async function compressPages(): Promise<void> {
  for (const folder of folders) {
    for (const name of await readdir(folder)) {
      if (!/\.(?:js|css|html)$/.test(name)) continue;
      const file = join(folder, name);
      await writeFile(`${file}.br`, await promisify(brotliCompress)(await readFile(file)));
    }
  }
}
