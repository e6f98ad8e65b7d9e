/** A missing value can't widen a call of a store, even without `exactOptionalPropertyTypes`. */
import { json } from "hearsay";
import type { AtomicStep, Keys, ListOptions, SetOptions } from "hearsay/keys";
import type { Queue } from "hearsay/queue";
import type { StatefulCall } from "hearsay/shards";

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

declare const mail: Queue<{ to: string }>;
declare const texts: Queue<string, number>;
declare const untyped: Queue;
declare const carts: Keys<{ items: string[] }>;

export async function transactions(steps: AtomicStep<number>[], call: StatefulCall): Promise<string[] | undefined> {
  await keys.atomic(steps);
  await keys.atomic([], { waitMs: 1 });
  await carts.atomic([{ set: "a", value: { items: [] } }]);
  const mixed = [
    { set: "a", value: 1 },
    { add: texts, payload: "a" },
  ];
  await keys.atomic(mixed);
  await keys.atomic([{ delete: "a" }, ...["ann"].map((to) => ({ add: mail, payload: json({ to }), group: to }))]);
  call.add(mail, json({ to: "ann" }), { delayMs: 1 });
  call.add(untyped, "a");
  // @ts-expect-error
  call.add(mail, json({ to: 1 }));
  // @ts-expect-error
  call.add(texts, "a", { waitMs: 1 });
  // @ts-expect-error
  await keys.atomic([{ set: "a", value: "1" }]);
  // @ts-expect-error
  await keys.atomic([{ set: "a", value: 1, ttl: 1 }]);
  // @ts-expect-error
  await keys.atomic([{ set: "a", value: 1, ifVersion: version }]);
  // @ts-expect-error
  await keys.atomic([{ check: "a", version }]);
  // @ts-expect-error
  await keys.atomic([{ delete: "a", ttlMs: 1 }]);
  // @ts-expect-error
  await keys.atomic([{ add: mail, payload: "ann" }]);
  // @ts-expect-error
  await keys.atomic([{ add: mail, payload: json<{ to: number }>({ to: 1 }) }]);
  // @ts-expect-error
  await keys.atomic([{ add: texts, payload: "a", delay: 1 }]);
  const done = await keys.atomic([
    { check: "a", version: 0 },
    { set: "a", value: 1, ttlMs: 1, ifVersion: 0 },
    { delete: "b", ifVersion: 1 },
    { add: mail, payload: json({ to: "ann" }), group: "ann" },
    { add: texts, payload: "a" },
    { add: untyped, payload: new Uint8Array() },
  ]);
  return done?.ids;
}
