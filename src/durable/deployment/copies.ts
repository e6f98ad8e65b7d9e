/**
 * Decides how many replicas must have a change. If each start took that from the environment, a missing variable or a
 * short-lived script would turn replication off. So it is stored, and these rules say who may change it.
 */
import type { Wish } from "./channel.ts";
import type { ResourceOptions, Settings } from "./resources.ts";

/** The `copies` of a deployment that is meant for several machines. */
export const severalCopies = 2;

type Copies = Pick<ResourceOptions, "copies" | "raisedCopies">;

/** The `copies` that a resource asks for. */
export function askedCopiesOf({ copies, raisedCopies = 0 }: Copies, settings: Settings): number {
  return Math.max(copies ?? settings.copies, raisedCopies);
}

/** The `copies` in force for a resource. */
export function copiesOf(options: Copies, settings: Settings): number {
  return Math.min(askedCopiesOf(options, settings), settings.copiesMax ?? Number.POSITIVE_INFINITY);
}

/**
 * What a resource should store. Only all processes that use it together change its `copies` for good, and any one can raise
 * them while it runs. An application's `copies: 1` stays while it restarts, but ends when a process without the option
 * meets other machines. Without `copies`, the default of the deployment applies.
 */
export function wishedCopies(
  stored: number | undefined,
  wish: Wish | undefined,
  voters: number,
  isAlone: boolean,
): Copies {
  if (wish === undefined) return { copies: stored };
  // A script that asks for more copies than there are voters must not block the application after its end.
  if (!wish.hasDefaultCopies && wish.copies! <= Math.max(voters, stored ?? 0)) return { copies: wish.copies };
  const copies = stored ?? (wish.copies === 1 ? 1 : undefined);
  return { copies: copies === 1 && !isAlone ? undefined : copies, raisedCopies: wish.copies };
}
