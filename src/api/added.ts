/** Types for members that Hearsay's objects always have, but that test doubles written for an earlier release lack. */

/**
 * These members may be left out of a literal, and yet are read without `undefined`: the compiler adds none to an
 * optional member of a mapped type if its type mentions `void`. For objects and functions only, and only for members
 * that no release has declared as required: code may pass the object on as a type that requires them.
 */
export type Added<Members> = {
  // biome-ignore lint/suspicious/noConfusingVoidType: see above.
  readonly [Name in keyof Members]: NonNullable<Members[Name]> | (NonNullable<Members[Name]> & void);
};

/** Added to the type of a method's callback, it lets a test double declare the narrower callback of its release. */
export interface Bivariant {
  readonly length: number;
}
