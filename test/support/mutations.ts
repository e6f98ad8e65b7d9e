/** Damaged copies of valid input. Unlike random input, they get past a parser's first checks. */
import * as fc from "fast-check";

const editsMax = 6;

/** One of the samples, in which a few runs of bytes are overwritten, inserted or removed. It may also be cut off. */
export function mutatedBytes(samples: fc.Arbitrary<Uint8Array>): fc.Arbitrary<Buffer> {
  const inserted = fc.oneof(
    fc.uint8Array({ maxLength: 2 }),
    fc.uint8Array({ maxLength: 200 }),
    fc.tuple(fc.nat(600), fc.constantFrom(0, 0xff)).map(([length, byte]) => new Uint8Array(length).fill(byte)),
  );
  // Most formats have their most important fields at the start.
  const edit = fc.tuple(fc.oneof(fc.nat(), fc.nat(), fc.nat(80)), fc.option(fc.nat(20), { freq: 2 }), inserted);
  const edits = fc.array(edit, { minLength: 1, maxLength: editsMax });
  return fc.tuple(samples, edits, fc.nat(), fc.nat(4)).map(([sample, changes, end, isWhole]) => {
    let bytes = Buffer.from(sample);
    for (const [place, removed, added] of changes) {
      const at = place % (bytes.length + 1);
      bytes = Buffer.concat([bytes.subarray(0, at), added, bytes.subarray(at + (removed ?? added.length))]);
    }
    return isWhole ? bytes : bytes.subarray(0, end % (bytes.length + 1));
  });
}

/** One of the samples, in which a few pieces are inserted or replace some characters. */
export function mutatedText(samples: readonly string[], pieces: readonly string[]): fc.Arbitrary<string> {
  const piece = fc.oneof(
    { weight: 8, arbitrary: fc.constantFrom("", ...pieces) },
    { weight: 2, arbitrary: fc.nat(100).map(String) },
    { weight: 1, arbitrary: fc.string({ unit: "binary", maxLength: 3 }) },
    { weight: 1, arbitrary: fc.tuple(fc.constantFrom(...pieces), fc.nat(1_000)).map(([one, n]) => one.repeat(n)) },
  );
  const edits = fc.array(fc.tuple(fc.nat(), fc.nat(3), piece), { minLength: 1, maxLength: editsMax });
  return fc.tuple(fc.constantFrom(...samples), edits).map(([sample, changes]) =>
    changes.reduce((text, [place, removed, added]) => {
      const at = place % (text.length + 1);
      return text.slice(0, at) + added + text.slice(at + removed);
    }, sample),
  );
}

const edges = [
  null,
  true,
  "",
  [],
  {},
  [null],
  0,
  1,
  -1,
  0.5,
  2 ** 31,
  2 ** 32,
  2 ** 53 - 1,
  2 ** 53,
  1e308,
  "__proto__",
];

/** One of the samples, in which a few values are removed, or replaced by other JSON or by another of its values. */
export function mutatedJson(samples: readonly object[]): fc.Arbitrary<object> {
  const value = fc.oneof(fc.constantFrom(undefined, ...edges), fc.jsonValue(), fc.string({ maxLength: 2_000 }));
  const edits = fc.array(fc.tuple(fc.nat(), value, fc.option(fc.nat(), { freq: 2 })), { minLength: 1, maxLength: 3 });
  return fc.tuple(fc.constantFrom(...samples), edits).map(([sample, changes]) => {
    const copy = structuredClone(sample);
    for (const [place, given, borrowed] of changes) {
      const fields = fieldsIn(copy);
      const fieldAt = (index: number) => fields[index % fields.length]!;
      const replacement = borrowed === null ? given : Reflect.get(...fieldAt(borrowed));
      if (fields.length > 0) Reflect.set(...fieldAt(place), structuredClone(replacement));
    }
    return JSON.parse(JSON.stringify(copy));
  });
}

function fieldsIn(value: unknown): [owner: object, name: string][] {
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([name, inner]): [object, string][] => [[value, name], ...fieldsIn(inner)]);
}

/** Splits bytes at these places, each taken modulo their length. */
export function chunksOf(bytes: Buffer, places: readonly number[]): Buffer[] {
  const ends = [...places.map((place) => place % (bytes.length + 1)).sort((a, b) => a - b), bytes.length];
  return ends.map((end, index) => bytes.subarray(ends[index - 1] ?? 0, end));
}

/** Places for {@link chunksOf}. */
export const chunkPlaces = fc.array(fc.nat(), { maxLength: 30 });

/** The result, or undefined if the parser refuses its input with an error of this class. Any other error is a bug. */
export function unlessRefused<Result>(refusal: abstract new (...args: never) => Error, parse: () => Result) {
  try {
    return parse();
  } catch (error) {
    if (error instanceof refusal && !error.message.includes("Maximum call stack")) return undefined;
    throw error;
  }
}

/** The errors of the engine, which a parser must not pass on as its reason. */
export const engineErrors =
  /Cannot read prop|Cannot convert|Cannot destructure|Cannot use 'in'|is not a function|is not iterable/;
