/** Compares the service names of one process with those of others. */

/**
 * - `same`: one of the others shares a name with the process.
 * - `other`: none does, although the process and one of them have names.
 * - `unknown`: names are missing.
 */
export type Kinship = "same" | "other" | "unknown";

/** The traits of a replica. */
export interface Named {
  readonly services?: readonly string[] | undefined;
}

/** How some processes relate to one with the names `own`. */
export function kinshipOf(own: readonly string[], others: readonly Named[]): Kinship {
  const names = others.flatMap(({ services }) => services ?? []);
  if (own.length === 0 || names.length === 0) return "unknown";
  return names.some((name) => own.includes(name)) ? "same" : "other";
}
