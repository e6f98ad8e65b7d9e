/**
 * What the shop has stored: an application that uses every kind of storage, once on one data directory and once on
 * three. `write-shop.ts` writes it, and `expected-shop.ts` expects it. The queues `reports` and `bull:orders` are those
 * of `write-extended-queues.ts`.
 */
import { everyByte, longDelayMs } from "./contents.ts";

/** A time to live that had passed long before any test runs. */
export const shortTtlMs = 3_600_000;

/** The keys of the waiting jobs in the queue `tickets`, which have the number in their key as data and priority. */
export const waitingTickets: readonly string[] = Array.from({ length: 300 }, (_job, at) => `waiting/${at}`);

/** The Redis databases that have a BullMQ queue named `mail`, in the order of their first use. */
export const databases = [0, 2] as const;

/** The keys of the store `sessions` that never expire. Together they are larger than one page of a listing. */
export const lastingKeys: ReadonlyMap<string, unknown> = new Map<string, unknown>([
  ["user/ann", { plan: "pro", tags: ["a", "ü"], address: { floor: 3 }, manager: null }],
  ["overwritten", "second"],
  ["no longer expiring", "kept"],
  ["null", null],
  ["false", false],
  ["empty", ""],
  ["fraction", -0.1],
  ["größe 🌍", "大 \u0000 \u2028"],
  ["large", "x".repeat(40_000)],
  ...Array.from({ length: 500 }, (_key, at) => [`bulk/${at}`, { at }] as const),
]);

/** The keys of `sessions` whose time to live is {@link longDelayMs}. */
export const expiringKeys: ReadonlyMap<string, unknown> = new Map([["user/bob", { plan: "trial" }]]);

/** The counters of the store `limits`: what was added to each, and with which time to live it was created. */
export const counters: readonly { key: string; steps: readonly number[]; ttlMs?: number }[] = [
  { key: "expired", steps: [1, 1], ttlMs: shortTtlMs },
  { key: "largest", steps: [Number.MAX_SAFE_INTEGER - 1, 1] },
  { key: "negative", steps: [2, -7] },
  { key: "visits", steps: [1, 1, 40] },
  { key: "window", steps: [1, 1], ttlMs: longDelayMs },
];

/** The number of shards of `rooms`. */
export const shardCount = 8;

/** The state of each key that `rooms` serves. The key `closed` had a state, which was deleted. */
export const rooms: ReadonlyMap<string, unknown> = new Map<string, unknown>([
  ["lobby", { visits: 2, players: ["Zoë", "ann"] }],
  ["größe 🌍", [1, null, { deep: true }]],
  ...Array.from({ length: 24 }, (_room, at) => [`room-${at}`, { visits: at }] as const),
]);

/** The values that were set in each map. `settings` also has a default for `theme`, and had the key `deleted`. */
export const maps: Readonly<Record<string, ReadonlyMap<string, Buffer>>> = {
  settings: new Map([
    ["checkout", Buffer.from("off")],
    ["language", Buffer.from("de")],
    ["empty", Buffer.alloc(0)],
    ["bytes", everyByte],
  ]),
  "prices/€": new Map(Array.from({ length: 100 }, (_key, at) => [`article ${at}`, Buffer.from(`${at}.99`)] as const)),
};

/** What the release has answered to the writer, and so is only known afterward. It is stored in `answers.json`. */
export interface Answers {
  /** The ID of each job in `tickets`, by its key. */
  readonly tickets: Record<string, string>;
  /** The version of each key of `sessions`. */
  readonly versions: Record<string, number>;
  /** The fencing token of each lock of `sessions`. */
  readonly tokens: Record<string, number>;
}
