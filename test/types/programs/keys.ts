/** A missing value can't widen a call of a store, even without `exactOptionalPropertyTypes`. */
import type { Keys, ListOptions, SetOptions } from "hearsay/keys";

declare const keys: Keys<number>;
declare const version: number | undefined;
declare const prefix: string | undefined;

export async function accepted(options: SetOptions, range: ListOptions | string, ttlMs?: number): Promise<number> {
  await keys.set("a", 1, options);
  await keys.set("a", 1, { ifVersion: 0, ttlMs });
  await keys.set("a", 1, version === undefined ? {} : { ifVersion: version });
  await keys.delete("a", { waitMs: undefined, ...(version !== undefined && { ifVersion: version }) });
  for (const list of [keys.list(), keys.list(range), keys.list("a/"), keys.list<1>({ prefix: "a/" })])
    await list.next();
  return (await keys.increment("a")) + (await keys.increment("a", { by: 2, ttlMs }));
}

export async function refused(): Promise<number> {
  // @ts-expect-error
  await keys.set("a", 1, { ifVersion: version });
  // @ts-expect-error
  await keys.set("a", 1, { ifVersion: undefined });
  // @ts-expect-error
  await keys.set("a", 1, { ttlMs: 1, ifVerison: 1 });
  // @ts-expect-error
  await keys.delete("a", { ifVersion: version });
  // @ts-expect-error
  await keys.increment("a", { ifVersion: version });
  // @ts-expect-error
  await keys.increment("a", { ifVersion: undefined });
  // @ts-expect-error
  keys.list({ prefix });
  // @ts-expect-error
  keys.list({ after: prefix });
  // @ts-expect-error
  keys.list(prefix);
  // @ts-expect-error
  return await keys.increment("a", { ifVersion: 1 });
}
