/** Types for members that Hearsay's objects always have, but that test doubles written for an earlier release lack. */

/**
 * Makes members optional for code that constructs the object, but defined for code that reads it. This works because
 * the compiler does not add `undefined` to an optional member of a mapped type whose type mentions `void`.
 *
 * Don't use it for a member that any release declared as required: user code may pass the object on as such a type.
 */
export type Added<Members> = {
  readonly [Name in keyof Members]: NonNullable<Members[Name]> | NoValue;
};

/**
 * Like {@link Added} for the one member `data`, whose value may be of any type, including `null`. For `unknown` it is
 * `any`, so that it conflicts with no `data` that a program declares itself.
 */
export type AddedData<Value> = {
  readonly [Name in keyof {
    /** The payload, parsed as JSON. */
    data?: unknown;
    // biome-ignore lint/suspicious/noExplicitAny: see above.
  }]: (unknown extends Value ? any : LooselyCompared<Value>) | NoValue;
};

/**
 * Equals `Value`, but the compiler compares it in both directions. Without `data`, a `Job<unknown>` counted as a
 * `Job<Mail>`, and programs rely on that when they annotate the handler of an untyped queue.
 */
type LooselyCompared<Value> = [Value] extends [infer Same extends Value] ? Same : never;

/**
 * A type that mentions `void` and has no values. Unlike `number & void`, it is reduced to `never` only where it is
 * used.
 */
// biome-ignore lint/suspicious/noConfusingVoidType: see above.
type NoValue = { readonly is: true } & { readonly is: false } & void;

/** Intersected with a callback's type, so that a test double with an older, narrower callback still compiles. */
export interface Bivariant {
  /** The number of parameters, which every function has. */
  readonly length: number;
}
