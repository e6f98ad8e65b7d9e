/**
 * Measures JSON without parsing it. A limit on bytes does not bound the cost of `JSON.parse`: two bytes of brackets
 * become an object of about 50, and code that walks a deeply nested result overflows the stack.
 */

/** The limits for one JSON text. */
export interface JsonLimits {
  /** How many arrays and objects may be inside each other. */
  readonly depthMax: number;
  /** Limit for all arrays, objects, strings, numbers and literals together. The names of fields don't count. */
  readonly valuesMax: number;
  /** Limit for the fields of one object. They cost far more than items of an array, also when they are validated. */
  readonly fieldsMax: number;
}

/**
 * Says which limit a text exceeds, in words that follow its name, such as "has more than 10 values". Undefined if it is
 * within all. Syntax errors are left to the parser, which stops at the first one.
 */
export function jsonExcess(text: string, { depthMax, valuesMax, fieldsMax }: JsonLimits): string | undefined {
  const outerFields: number[] = [];
  let fields = 0;
  let values = 1;
  let isAfterOpening = false;
  for (let at = 0; at < text.length; at++) {
    const character = text[at]!;
    if (character <= " ") continue;
    const isClosing = character === "]" || character === "}";
    const isOpening = character === "[" || character === "{";
    if ((character === "," || (isAfterOpening && !isClosing)) && ++values > valuesMax)
      return `has more than ${valuesMax} values`;
    if (character === ":" && ++fields > fieldsMax) return `has an object with more than ${fieldsMax} fields`;
    if (isOpening) {
      if (outerFields.push(fields) > depthMax) return `is nested more than ${depthMax} levels deep`;
      fields = 0;
    } else if (isClosing) fields = outerFields.pop() ?? 0;
    else if (character === '"') at = closingQuote(text, at);
    isAfterOpening = isOpening;
  }
  return undefined;
}

/** The end of the string that begins at `start`, or the end of the text if the string is not closed. */
function closingQuote(text: string, start: number): number {
  for (let at = text.indexOf('"', start + 1); at >= 0; at = text.indexOf('"', at + 1)) {
    let backslashes = 0;
    while (text[at - 1 - backslashes] === "\\") backslashes++;
    if (backslashes % 2 === 0) return at;
  }
  return text.length;
}
