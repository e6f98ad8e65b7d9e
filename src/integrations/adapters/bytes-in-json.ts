/**
 * JSON that may contain bytes. Bytes become a Base64 string that begins with a marker character. An ordinary string
 * that begins with the marker is escaped with a second marker, so that it is read back unchanged.
 */
const mark = "\0";
const writtenMark = "\\u0000";

/**
 * Writes a value as JSON. {@link readJson} returns Buffers, typed arrays and ArrayBuffers as Buffers.
 *
 * @throws TypeError for BigInts and circular values
 */
export function writeJson(value: object): string {
  return JSON.stringify(marked(value, []));
}

/**
 * Encodes the bytes in a value, and escapes strings that begin with the marker. An object is copied only if it needs a
 * change. This runs before `JSON.stringify`, which would first turn each Buffer into an array of numbers, and take a
 * second for a few megabytes.
 */
function marked(given: unknown, around: unknown[]): unknown {
  const bytes = bytesOf(given);
  if (bytes !== undefined) return `${mark}b${bytes.toString("base64")}`;
  const value = hasOwnJson(given) ? given.toJSON() : given;
  if (typeof value === "string") return value.startsWith(mark) ? mark + value : value;
  if (typeof value !== "object" || value === null) return value;
  if (around.includes(value)) throw new TypeError("a value that contains itself can't be written as JSON");
  around.push(value);
  const parts = value as Record<string, unknown>;
  let copy: Record<string, unknown> | undefined;
  for (const key of Object.keys(parts)) {
    const part = marked(parts[key], around);
    if (part === parts[key]) continue;
    copy ??= (Array.isArray(value) ? [...value] : { ...value }) as Record<string, unknown>;
    copy[key] = part;
  }
  around.pop();
  return copy ?? value;
}

function hasOwnJson(value: unknown): value is { toJSON(): unknown } {
  return typeof (value as { readonly toJSON?: unknown } | null | undefined)?.toJSON === "function";
}

/** Reads JSON that {@link writeJson} has written. @throws SyntaxError if it is invalid */
export function readJson(json: string): unknown {
  if (!json.includes(writtenMark)) return JSON.parse(json);
  return JSON.parse(json, (_key, value: unknown) => {
    if (typeof value !== "string" || !value.startsWith(mark)) return value;
    return value.startsWith(`${mark}b`) ? Buffer.from(value.slice(2), "base64") : value.slice(1);
  });
}

/** Turns what `JSON.stringify` has made of a Buffer into a Buffer again. For `JSON.parse`. */
export function withBuffers(_key: string, value: unknown): unknown {
  const isBuffer = value instanceof Object && "type" in value && value.type === "Buffer" && "data" in value;
  return isBuffer && Array.isArray(value.data) ? Buffer.from(value.data) : value;
}

function bytesOf(value: unknown): Buffer | undefined {
  if (ArrayBuffer.isView(value)) return Buffer.from(value.buffer, value.byteOffset, value.byteLength);
  return value instanceof ArrayBuffer ? Buffer.from(value) : undefined;
}
