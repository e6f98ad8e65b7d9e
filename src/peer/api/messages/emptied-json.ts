/** Finds the parts of a value that `JSON.stringify` empties without an error, as it turns a `Map` into `{}`. */

/** Objects of these classes are written faithfully even if they have no properties. */
const writableClasses = new Set(["Object", "Array", "Number", "String", "Boolean"]);

/** The upgrade step for a value that has an emptied part. */
export const plainDataAdvice = "convert it to a plain object, an array or a string first";

/**
 * The class of the first object in a value that keeps its content outside its properties, such as `Map`, `Set`, `Error`
 * or `Promise`. An empty `Map` counts too, so that the mistake shows before there is anything to lose.
 *
 * @param text - what `JSON.stringify` has made of the value
 */
export function emptiedPartOf(value: unknown, text: string): string | undefined {
  // A replacer is slow, so it runs only if the text has an empty object.
  if (!text.includes("{}")) return undefined;
  let emptied: string | undefined;
  try {
    JSON.stringify(value, (_key, part: unknown) => {
      if (typeof part !== "object" || part === null) return part;
      const name = Object.prototype.toString.call(part).slice("[object ".length, -1);
      // A typed array is written by its indexes, so one without any loses nothing.
      const isWritable = writableClasses.has(name) || (ArrayBuffer.isView(part) && "length" in part);
      if (!isWritable && Object.keys(part).length === 0) emptied ??= name;
      return part;
    });
  } catch {
    // A getter has thrown at the second reading. The value is already written, and must not fail because of a check.
  }
  return emptied;
}
