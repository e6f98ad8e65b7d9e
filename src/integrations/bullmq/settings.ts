/** The methods for a queue as a whole: pausing, obliterating, rate limits and metadata. */
import type { IQueueBackend } from "bullmq";
import { checkedKey } from "../../durable/queue/internal.ts";
import type { Connection } from "./connection.ts";
import { isOwnLabel } from "./databases.ts";
import { clampedInteger, durationOf } from "./translate.ts";

type Methods =
  | "pause"
  | "obliterate"
  | "isMaxed"
  | "setQueueMeta"
  | "getQueueMeta"
  | "getQueueMetaField"
  | "getQueueMetaFields"
  | "hasQueueMetaField"
  | "removeQueueMetaFields"
  | "getRateLimitTtl"
  | "setRateLimit"
  | "removeRateLimitKey";

/** What Redis answers for the remaining time of a key that does not exist. */
const noWindow = -2;

/**
 * Builds the methods for a whole queue. BullMQ's metadata fields `concurrency`, `max` and `duration` are stored as the
 * queue's settings, and all others as its labels.
 */
export function settings(connection: Connection): Pick<IQueueBackend, Methods> {
  const { send } = connection;

  async function getQueueMeta(): Promise<Record<string, string>> {
    const { settings, labels, isPaused } = (await send("settings", {})).value!;
    const { concurrency, rateLimit } = settings;
    return {
      ...Object.fromEntries(Object.entries(labels).filter(([name]) => !isOwnLabel(name))),
      ...(isPaused && { paused: "1" }),
      ...(concurrency !== undefined && { concurrency: String(concurrency) }),
      ...(rateLimit && { max: String(rateLimit.max), duration: String(rateLimit.perMs) }),
    };
  }

  async function getQueueMetaFields(fields: string[]): Promise<(string | null)[]> {
    const meta = await getQueueMeta();
    return fields.map((field) => (Object.hasOwn(meta, field) ? meta[field]! : null));
  }

  /** Sets metadata fields, and deletes those that are null. @returns how many of the fields had a value before */
  async function change({
    concurrency,
    max,
    duration,
    ...others
  }: Record<string, string | number | null>): Promise<number> {
    const limits: Record<string, unknown> = {};
    if (concurrency !== undefined)
      limits.concurrency = concurrency === null ? null : clampedInteger("concurrency", concurrency);
    if (max !== undefined)
      limits.rateLimit =
        max === null ? null : { max: clampedInteger("max", max), perMs: durationOf("duration", duration, 1) };
    const labels = Object.fromEntries(
      Object.entries(others).map(([name, value]) => [
        checkedKey("the name of a field", name),
        value === null ? null : String(value),
      ]),
    );
    // Each new `Queue` writes BullMQ's version without awaiting it, so that call must neither time out nor delay a
    // close.
    const { existed } = (
      await ("version" in labels ? connection.sendInBackground : send)("configure", { settings: limits, labels })
    ).value!;
    return existed.length + Number(existed.includes("rateLimit"));
  }

  return {
    getQueueMeta,
    getQueueMetaFields,
    getQueueMetaField: async (field) => (await getQueueMetaFields([field]))[0] ?? null,
    hasQueueMetaField: async (field) => Object.hasOwn(await getQueueMeta(), field),
    setQueueMeta: async (values) => Object.keys(values).length - (await change(values)),
    removeQueueMetaFields: (fields) => change(Object.fromEntries(fields.map((field) => [field, null]))),
    isMaxed: async () => (await send("settings", {})).value!.isSaturated,
    pause: async (isPaused) => void (await send(isPaused ? "pause" : "resume", {})),

    async obliterate({ force }) {
      const { value: hasMore, refusal } = await send("erase", { evenRunning: force });
      if (refusal === undefined) return Number(hasMore);
      throw new Error(
        refusal === "claimed" ? "Cannot obliterate queue with active jobs" : "Cannot obliterate non-paused queue",
      );
    },

    async getRateLimitTtl(maxJobs) {
      const { settings, window } = (await send("settings", {})).value!;
      const max = maxJobs || settings.rateLimit?.max;
      if (max === undefined) return window?.leftMs ?? noWindow;
      return window !== undefined && window.starts >= max ? window.leftMs : 0;
    },

    async setRateLimit(forMs) {
      await send("throttle", { forMs: durationOf("expireTimeMs", forMs) });
    },

    removeRateLimitKey: async () => Number((await send("throttle", { forMs: 0 })).value),
  };
}
