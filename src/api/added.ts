/** Types for members that Hearsay's objects always have, but that test doubles written for an earlier release lack. */

/**
 * These members may be left out of a literal, and yet are read without `undefined`: the compiler adds none to an
 * optional member of a mapped type if its type mentions `void`. Only for members that no release has declared as
 * required: code may pass the object on as a type that requires them.
 */
export type Added<Members> = {
  readonly [Name in keyof Members]: NonNullable<Members[Name]> | NoValue;
};

/** Mentions `void`, and has no values. Unlike `number & void`, it is reduced to `never` only where it is used. */
// biome-ignore lint/suspicious/noConfusingVoidType: see above.
type NoValue = { readonly is: true } & { readonly is: false } & void;

/** Added to the type of a method's callback, it lets a test double declare the narrower callback of its release. */
export interface Bivariant {
  readonly length: number;
}
