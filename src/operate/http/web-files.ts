/**
 * The files of the dashboard or the playground. Only files that were listed at the start can be read, each under its
 * own path. So no path leads out of the folder.
 */

import { createHash } from "node:crypto";
import { type Dirent, existsSync, readdirSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join, relative, sep } from "node:path";
import { brotliDecompressSync } from "node:zlib";
import type { Context } from "hono";
import { getMimeType } from "hono/utils/mime";

/** A file as it is sent. */
interface WebFile {
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly type: string;
  readonly etag: string;
  readonly cacheControl: string;
}

/** Maximum number of files to list. A folder with more is assumed not to hold a web page. */
const filesMax = 5_000;
/** Matches names with a content hash, such as `app.3f9c1a2b.js`. Such a file never changes under the same name. */
const hashedName = /[.-][0-9A-Za-z_-]{8,}\.\w+$/;

/** The files of one or more pages. */
export class WebFiles {
  /** The function that reads each file, by URL path. */
  readonly #files = new Map<string, () => Promise<Uint8Array>>();
  readonly #read = new Map<string, Promise<WebFile>>();

  /** @param source - a folder, which may be missing; or files by URL path, compressed with Brotli, in base64 */
  constructor(source: string | Readonly<Record<string, string>>) {
    if (typeof source === "string") this.addFolder("/", source);
    else {
      for (const [name, packed] of Object.entries(source)) {
        this.#files.set(name, async () => brotliDecompressSync(Buffer.from(packed, "base64")));
      }
    }
  }

  /** Adds the files of a folder, which may be missing, under a URL path that ends with a slash. */
  addFolder(path: string, folder: string): void {
    if (!existsSync(folder)) return;
    const entries: Dirent[] = readdirSync(folder, { recursive: true, withFileTypes: true });
    for (const entry of entries.slice(0, filesMax)) {
      // No symbolic links: they might lead out of the folder.
      if (!entry.isFile() || entry.name.startsWith(".")) continue;
      const file = join(entry.parentPath, entry.name);
      const name = `${path}${relative(folder, file).split(sep).join("/")}`;
      this.#files.set(name, () => readFile(file));
    }
  }

  /** Whether there is a file at this path of a URL. */
  has(path: string): boolean {
    const name = nameOf(path);
    return name !== undefined && this.#files.has(name);
  }

  /**
   * The answer to a request for a file; undefined if there is none at its path.
   *
   * @param pagePolicy - the Content-Security-Policy of HTML pages
   */
  async answer(context: Context, pagePolicy: string): Promise<Response | undefined> {
    const file = await this.#get(context.req.path);
    if (file === undefined) return undefined;
    const { bytes, type, etag, cacheControl } = file;
    context.header("Cache-Control", cacheControl);
    context.header("ETag", etag);
    if (context.req.header("if-none-match") === etag) return context.body(null, 304);
    context.header("Content-Type", type);
    if (type.startsWith("text/html")) context.header("Content-Security-Policy", pagePolicy);
    return context.body(bytes);
  }

  /** The file at a URL path. It is read once, and then cached. */
  async #get(path: string): Promise<WebFile | undefined> {
    const name = nameOf(path);
    const read = name === undefined ? undefined : this.#files.get(name);
    if (name === undefined || read === undefined) return undefined;
    if (!this.#read.has(name)) this.#read.set(name, readWebFile(read, name));
    return this.#read.get(name)!.catch((error: unknown) => {
      // Don't cache the failure, which may be temporary, such as too many open files.
      this.#read.delete(name);
      throw error;
    });
  }
}

async function readWebFile(read: () => Promise<Uint8Array>, name: string): Promise<WebFile> {
  const bytes = new Uint8Array(await read());
  const etag = `"${createHash("sha256").update(bytes).digest("base64url").slice(0, 22)}"`;
  const isHashed = hashedName.test(name) && /\d/.test(name);
  const cacheControl = isHashed ? "public, max-age=31536000, immutable" : "no-cache";
  return { bytes, type: getMimeType(name) ?? "application/octet-stream", etag, cacheControl };
}

/** The file for a path. For a folder, its `index.html`. */
function nameOf(path: string): string | undefined {
  try {
    return decodeURIComponent(path.endsWith("/") ? `${path}index.html` : path);
  } catch {
    return undefined;
  }
}
