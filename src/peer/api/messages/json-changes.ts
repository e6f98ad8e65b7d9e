/**
 * Finds the parts of a value that JSON changes without an error, as it turns a `Map` into `{}` and `NaN` into `null`.
 *
 * Every `json`, `keys.set` and call of `serve` runs this check. A replacer would make `JSON.stringify` several times
 * slower, so the check walks the value itself, and builds a path only on its way back from a change.
 */

/**
 * What a value is written for, which decides how much JSON may change it.
 *
 * - `state`, of `serve`: nothing may change, because the handler goes on with the value as if it had stayed in memory.
 * - `stored`, for `keys.set`: the same, except that an object may choose its form with `toJSON`. Bytes may not.
 * - `message`, for `json`: the conversions of `JSON.stringify` apply, but no object may lose its content.
 *
 * A property whose value is undefined is always left out, because it reads as undefined afterward too. So is one
 * that has a symbol as its key or is not enumerable: that is how libraries attach what is not data.
 */
export type JsonUse = "state" | "stored" | "message";

/** A part of a value that would not come back as it is. */
export interface JsonChange {
  /** What the part is, as a noun, such as `Map` or `number NaN`. */
  readonly what: string;
  /** The way from the value to the part, such as `.bids[2].amount`. Empty for the value itself. */
  readonly path: string;
  /** What to write instead. */
  readonly advice: string;
}

/** The upgrade step for an object that JSON can't hold. */
export const plainDataAdvice = "convert it to a plain object, an array or a string first";

/**
 * A stored value with more levels is refused, and the check of a message ends at that level. The walk is
 * recursive, and so is `JSON.stringify` in most runtimes, whose stacks end after a few thousand levels.
 */
const depthMax = 1_000;
/** An error shows this many characters from each end of a longer path. */
const pathEndLength = 100;

/** Objects of these classes are written whole even if they have no properties. */
const writableClasses: ReadonlySet<string> = new Set(["Object", "Array", "Number", "String", "Boolean"]);
/** Objects of these classes keep their content outside their properties, so added properties don't save it. */
const opaqueClasses: ReadonlySet<string> = new Set([
  ...["Error", "DOMException", "Map", "Set", "WeakMap", "WeakSet", "WeakRef", "Promise", "RegExp"],
  ...["ArrayBuffer", "SharedArrayBuffer", "DataView", "Blob", "File", "ReadableStream", "Generator", "AsyncGenerator"],
  ...["Headers", "URLSearchParams", "FormData", "Request", "Response"],
]);

type Key = string | number;

/** A change, while the walk returns from it. */
interface Finding {
  readonly what: string;
  readonly advice: string;
  /** The objects around the part, each with the key that leads to it, from the inside out. */
  readonly steps: [holder: object, key: Key][];
}

/** One check of one value. */
export class JsonCheck {
  /** Whether the walk has met a -0, which JSON can hold although `JSON.stringify` writes it as 0. */
  hasNegativeZero = false;
  readonly #use: JsonUse;

  constructor(use: JsonUse) {
    this.#use = use;
  }

  /** The first part of the value that its use does not let JSON change. */
  changeIn(value: unknown): JsonChange | undefined {
    let finding: Finding | undefined;
    try {
      finding = this.#visit(value, "", 0);
    } catch {
      // A getter or `toJSON` has thrown. Whether the value can be written is for `JSON.stringify` to say.
    }
    if (finding === undefined) return undefined;
    const steps = finding.steps.toReversed();
    // A cycle has led the walk to its greatest depth, and has begun where an object first came up again.
    const cycle = steps.findIndex(([holder], at) => steps.findIndex(([other]) => other === holder) < at);
    if (cycle >= 0)
      return { what: "circular reference", path: pathOf(steps.slice(0, cycle)), advice: "use an id instead" };
    if (this.#use === "message" && steps.length === depthMax) return undefined;
    return { what: finding.what, path: pathOf(steps), advice: finding.advice };
  }

  #visit(part: unknown, key: string | number, depth: number): Finding | undefined {
    if (isUnchanged(part)) return undefined;
    if (typeof part === "number") return this.#visitNumber(part);
    if (typeof (part as { toJSON?: unknown } | undefined)?.toJSON === "function")
      return this.#visitConverted(part as { toJSON(key: string): unknown }, key, depth);
    return typeof part === "object" ? this.#visitObject(part!, depth) : this.#visitUnwritable(part, key);
  }

  #visitNumber(part: number): Finding | undefined {
    if (Object.is(part, -0)) this.hasNegativeZero = true;
    if (Number.isFinite(part) || this.#use === "message") return undefined;
    return found(`number ${part}`, "use a finite number, null or a string instead");
  }

  #visitUnwritable(part: unknown, key: string | number): Finding | undefined {
    if (this.#use === "message") return undefined;
    if (part === undefined) return typeof key === "number" ? found("undefined", "use null in an array") : undefined;
    return found(typeof part, typeof part === "bigint" ? "convert it to a string or a number first" : "leave it out");
  }

  #visitConverted(part: { toJSON(key: string): unknown }, key: string | number, depth: number): Finding | undefined {
    if (this.#use === "state") return foundObject(part);
    // A message may hold a `Buffer`, whose `toJSON` lists its bytes. A store would return that list instead of bytes.
    if (ArrayBuffer.isView(part)) return this.#use === "stored" ? foundObject(part) : undefined;
    // An invalid date becomes null. A valid one needs no second formatting, which is slow.
    if (this.#use === "stored" && classOf(part) === "Date" && Number.isNaN(Number(part)))
      return found("invalid Date", "use null instead");
    if (part.toJSON === Date.prototype.toJSON) return undefined;
    const form = part.toJSON(String(key));
    // `JSON.stringify` does not call the `toJSON` of this result.
    return typeof form === "object" && form !== null ? this.#visitObject(form, depth) : this.#visit(form, key, depth);
  }

  #visitObject(part: object, depth: number): Finding | undefined {
    if (depth === depthMax) return found(`nesting of over ${depthMax} levels`, "flatten it");
    if (Array.isArray(part)) return this.#visitArray(part, depth);
    if (!isPlain(part)) {
      if (this.#use !== "message") return foundObject(part);
      if (losesContent(part)) return found(part instanceof Error ? "Error" : classOf(part), plainDataAdvice);
      if (ArrayBuffer.isView(part)) return undefined;
    }
    for (const key in part) {
      // biome-ignore lint/suspicious/noPrototypeBuiltins: in `for…in`, V8 removes this call, but not `Object.hasOwn`.
      if (!Object.prototype.hasOwnProperty.call(part, key)) continue;
      const child = (part as Record<string, unknown>)[key];
      if (isUnchanged(child)) continue;
      const finding = this.#visit(child, key, depth + 1);
      if (finding !== undefined) return inside(part, key, finding);
    }
    return undefined;
  }

  #visitArray(part: readonly unknown[], depth: number): Finding | undefined {
    for (let index = skipUnchanged(part, 0); index < part.length; index = skipUnchanged(part, index + 1)) {
      const finding = this.#visit(part[index], index, depth + 1);
      if (finding !== undefined) return inside(part, index, finding);
    }
    if (this.#use === "message") return undefined;
    // `Array.prototype` is itself an array in every realm, and the prototype of a subclass is not.
    if (part.constructor !== Array && !Array.isArray(Object.getPrototypeOf(part))) return foundObject(part);
    // `Object.keys` is faster for a short array, but makes a string of each index.
    if ((part.length < 8 ? Object.keys(part) : Object.values(part)).length === part.length) return undefined;
    const extra = Object.keys(part)
      .slice(part.length)
      .find((key) => Reflect.get(part, key) !== undefined);
    if (extra === undefined) return undefined;
    return inside(part, extra, found("property of an array", "use an object, or copy the elements with [...array]"));
  }
}

/**
 * The class of the first object in a value that keeps its content outside its properties, such as `Map`, `Set`, `Error`
 * or `Promise`. An empty `Map` counts too, so that the mistake shows before there is anything to lose.
 */
export function emptiedPartOf(value: unknown): string | undefined {
  return new JsonCheck("message").changeIn(value)?.what;
}

/** Whether a part is a primitive that JSON keeps. Most are, so the loops ask this before they recurse. */
function isUnchanged(part: unknown): boolean {
  if (typeof part === "number") return Number.isFinite(part) && !Object.is(part, -0);
  return typeof part === "string" || typeof part === "boolean" || part === null;
}

/** The next index whose element needs a visit. V8 makes this loop three times faster outside the recursive methods. */
function skipUnchanged(array: readonly unknown[], from: number): number {
  let index = from;
  while (index < array.length && isUnchanged(array[index])) index++;
  return index;
}

function found(what: string, advice: string): Finding {
  return { what, advice, steps: [] };
}

function foundObject(part: object): Finding {
  const name = Object.getPrototypeOf(part)?.constructor?.name;
  if (ArrayBuffer.isView(part) || classOf(part).endsWith("ArrayBuffer"))
    return found(name, "convert the bytes to a string first, such as Base64");
  if (classOf(part) === "Date") return found("Date", "convert it with getTime() or toISOString() first");
  if (isPlain(part)) return found("object with toJSON", plainDataAdvice);
  const isNamed = typeof name === "string" && name !== "" && name !== "Object";
  return found(isNamed ? `instance of ${name}` : "object with a prototype", plainDataAdvice);
}

function inside(holder: object, key: Key, finding: Finding): Finding {
  finding.steps.push([holder, key]);
  return finding;
}

function classOf(part: object): string {
  return Object.prototype.toString.call(part).slice("[object ".length, -1);
}

/** Whether an object inherits nothing that the result of `JSON.parse` would lack. */
function isPlain(part: object): boolean {
  const prototype: object | null = Object.getPrototypeOf(part);
  if (prototype === Object.prototype || prototype === null) return true;
  if (Object.getPrototypeOf(prototype) !== null) return false;
  // Jest's sandbox has its own `Object.prototype`, and parsers of query strings use an empty prototype.
  return Object.hasOwn(prototype, "isPrototypeOf") || Reflect.ownKeys(prototype).length === 0;
}

function losesContent(part: object): boolean {
  const name = classOf(part);
  if (opaqueClasses.has(name) || part instanceof Error || part instanceof Map || part instanceof Set) return true;
  // A typed array is written by its indexes, so one without any loses nothing.
  return !writableClasses.has(name) && !ArrayBuffer.isView(part) && Object.keys(part).length === 0;
}

/** The path as it would be written in a program. Keys are the users' text, so unusual ones are quoted. */
function pathOf(steps: Finding["steps"]): string {
  const path = steps.map(([, key]) => stepOf(key)).join("");
  if (path.length <= 2 * pathEndLength) return path;
  return `${path.slice(0, pathEndLength)}…${path.slice(-pathEndLength)}`.toWellFormed();
}

function stepOf(key: Key): string {
  if (typeof key !== "string") return `[${key}]`;
  return /^[A-Za-z_$][\w$]*$/.test(key) ? `.${key}` : `[${JSON.stringify(key)}]`;
}
