/** What the stored files hold. `write-files.ts` writes it, and the tests expect it. */

/** A secret that is used only for these files. */
export const secret = "the secret of the released files";

/** The day on which the files were written, by the writer's clock: long ago, as after a long pause. */
export const writtenAt = Date.UTC(2024, 0, 1);

/** A payload that is not valid UTF-8. */
export const everyByte = Buffer.from(Array.from({ length: 256 }, (_byte, value) => value));

/** The delay of jobs that must still be delayed whenever the tests run: ninety years. */
export const longDelayMs = 90 * 365 * 86_400_000;

/** The settings of the queue `reports`. */
export const queueSettings = {
  concurrency: 4,
  rateLimit: { max: 100, perMs: 1_000 },
  keepCompleted: { count: 10 },
  keepFailed: { count: 20, ageMs: longDelayMs },
};

/** The queues of the three voters. */
export const voterQueues = ["reports", "bull:orders", "mail"];

/** Values that were set. Together they are larger than one frame of entries. */
export const values: ReadonlyMap<string, Buffer> = new Map([
  ["color", Buffer.from("green")],
  ["empty", Buffer.alloc(0)],
  ["größe 🌍", Buffer.from("大")],
  ["k".repeat(255), Buffer.from("the longest key")],
  ["bytes", everyByte],
  ...Array.from({ length: 5 }, (_key, at) => [`large ${at}`, Buffer.alloc(16_384, `${at}`)] as const),
  ...Array.from({ length: 40 }, (_key, at) => [`small ${at}`, Buffer.from(`value ${at}`)] as const),
]);
