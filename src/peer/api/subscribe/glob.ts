/** Patterns as Redis' `PSUBSCRIBE` reads them. They compare bytes, so `?` is one byte of UTF-8 and not one letter. */

const [star, anyByte, openSet, closeSet, not, dash, backslash] = [0x2a, 0x3f, 0x5b, 0x5d, 0x5e, 0x2d, 0x5c] as const;
const mismatch = -1;
const encoder = new TextEncoder();

/**
 * Makes a function that says whether a name matches a pattern. Strings are compared as UTF-8 bytes.
 *
 * `*` stands for any bytes, `?` for one byte, and `[ab]`, `[^a]` and `[a-z]` for one byte of a set. `\` takes the next
 * byte as it is. Every pattern is valid: a set without `]` ends with the pattern. The empty name matches only the empty
 * pattern. A comparison takes at most the product of both lengths in steps.
 */
export function globMatcher(pattern: string | Uint8Array): (name: string | Uint8Array) => boolean {
  const bytes = bytesOf(pattern);
  return (name) => matches(bytes, bytesOf(name));
}

/** The text that all matches of a pattern begin with. */
export function globPrefix(pattern: string): string {
  const [first] = globLiterals(pattern);
  return first?.place === "start" ? first.text : "";
}

/** A substring that every match of a pattern contains, and its position. */
export interface GlobLiteral {
  readonly text: string;
  readonly place: "start" | "end" | "inside";
}

/** Substrings that all matches of a pattern contain. The search stops at a set with non-ASCII characters. */
export function globLiterals(pattern: string): GlobLiteral[] {
  const literals: GlobLiteral[] = [];
  for (let at = 0; at < pattern.length;) {
    const isFirst = at === 0;
    let text = "";
    for (; at < pattern.length && !"*?[".includes(pattern[at]!); at++) {
      if (pattern[at] === "\\" && at + 1 < pattern.length) at++;
      text += pattern[at];
    }
    if (text !== "") literals.push({ text, place: isFirst ? "start" : at === pattern.length ? "end" : "inside" });
    if (pattern[at++] !== "[") continue;
    if (pattern[at] === "^") at++;
    const start = at;
    for (; at < pattern.length && pattern[at] !== "]"; at++) {
      if (pattern[at] === "\\") at++;
      else if (pattern[at + 1] === "-" && at + 2 < pattern.length) at += 2;
    }
    // Ranges compare bytes, so with a multibyte character the matcher may end the set elsewhere than this loop did.
    if (/[\x80-\uffff]/.test(pattern.slice(start, at++))) break;
  }
  return literals;
}

function bytesOf(value: string | Uint8Array): Uint8Array {
  return typeof value === "string" ? encoder.encode(value) : value;
}

function matches(pattern: Uint8Array, name: Uint8Array): boolean {
  if (name.length === 0) return pattern.length === 0;
  let at = 0;
  // Backtracking to the last star is enough, because it can consume whatever an earlier star could have.
  let afterStar = mismatch;
  let starEnd = 0;
  for (let index = 0; index < name.length;) {
    if (pattern[at] === star) {
      afterStar = ++at;
      if (at === pattern.length) return true;
      starEnd = index;
      continue;
    }
    at = matchByte(pattern, at, name[index++]!);
    if (at !== mismatch) continue;
    if (afterStar === mismatch) return false;
    at = afterStar;
    index = ++starEnd;
  }
  while (pattern[at] === star) at++;
  return at === pattern.length;
}

/** Compares a byte with the element of the pattern that begins at `at`. Returns where the next element begins. */
function matchByte(pattern: Uint8Array, at: number, byte: number): number {
  const first = pattern[at];
  if (first === anyByte) return at + 1;
  if (first === openSet) return matchSet(pattern, at + 1, byte);
  const literal = first === backslash && at + 1 < pattern.length ? at + 1 : at;
  return pattern[literal] === byte ? literal + 1 : mismatch;
}

function matchSet(pattern: Uint8Array, start: number, byte: number): number {
  const isNegated = pattern[start] === not;
  let at = isNegated ? start + 1 : start;
  let isMember = false;
  for (; at < pattern.length && pattern[at] !== closeSet; at++) {
    if (pattern[at] === backslash && at + 1 < pattern.length) {
      if (pattern[++at] === byte) isMember = true;
    } else if (pattern[at + 1] === dash && at + 2 < pattern.length) {
      if (isBetween(byte, pattern[at]!, pattern[at + 2]!)) isMember = true;
      at += 2;
    } else if (pattern[at] === byte) isMember = true;
  }
  return isMember === isNegated ? mismatch : Math.min(at + 1, pattern.length);
}

/** A range may run in either direction. Redis on x86 compares signed bytes, so bytes of 128 and above sort first. */
function isBetween(byte: number, one: number, other: number): boolean {
  const signed = byte ^ 0x80;
  return (signed - (one ^ 0x80)) * (signed - (other ^ 0x80)) <= 0;
}
