/**
 * Decides how many replicas must have a change. If each start took that from the environment, a missing variable or a
 * short-lived script would turn replication off. So it is stored, and these rules say who may change it.
 */
import type { Wish } from "./channel.ts";
import type { ResourceOptions, Settings } from "./resources.ts";

/** The `copies` of a deployment that is meant for several machines. */
export const severalCopies = 2;

/** The `copies` in force for a resource. */
export function copiesOf({ copies }: Pick<ResourceOptions, "copies">, settings: Settings): number {
  return Math.min(copies ?? settings.copies, settings.copiesMax ?? Number.POSITIVE_INFINITY);
}

/**
 * The `copies` that a resource should store. Any process can raise it, and only all that use it together can lower it.
 * An application's `copies: 1` stays while it restarts, but ends when a process without the option meets other machines.
 *
 * @returns undefined for the default of the deployment
 */
export function wishedCopies(stored: number | undefined, wish: Wish | undefined, isAlone: boolean): number | undefined {
  if (wish === undefined) return stored;
  if (!wish.hasDefaultCopies) return wish.copies;
  const highest = Math.max(stored ?? 0, wish.copies ?? 0);
  return highest >= severalCopies || (highest === 1 && isAlone) ? highest : undefined;
}
