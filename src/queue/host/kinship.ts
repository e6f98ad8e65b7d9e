/** Compares the service names of a factory with those of other processes. */

/**
 * - `same`: one of the others shares a name with the factory.
 * - `other`: none does, although the factory and one of them have names.
 * - `unknown`: names are missing, so the factory has to guess.
 */
export type Kinship = "same" | "other" | "unknown";

/** The traits of a replica or a factory. */
export interface Named {
  readonly services?: readonly string[] | undefined;
}

/** How some processes relate to a factory with the names `own`. */
export function kinshipOf(own: readonly string[], others: readonly Named[]): Kinship {
  const names = others.flatMap(({ services }) => services ?? []);
  if (own.length === 0 || names.length === 0) return "unknown";
  return names.some((name) => own.includes(name)) ? "same" : "other";
}
