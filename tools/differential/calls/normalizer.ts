/** Removes from an observation what must differ between two backends: generated IDs, prefixes and exact times. */
import { dayMs, hourMs } from "../clock.ts";
import { dedupeIds, type Side } from "../side.ts";

const instantFields = new Set(["timestamp", "processedOn", "finishedOn", "prevMillis", "next", "startDate", "endDate"]);
const spanFields = new Set(["delay", "offset", "leftMs"]);
const idFields = new Set(["id", "ids", "jobId", ...dedupeIds]);
/** These belong to the application, and must come back unchanged. */
const opaqueFields = new Set(["data", "returnvalue", "progress", "deduplication", "backoff"]);

/** Numbers the generated IDs of one side in the order of their appearance, and turns times into hours. */
export class Normalizer {
  readonly #side: Side;
  readonly #aliases = new Map<string, string>();

  constructor(side: Side) {
    this.#side = side;
  }

  /** A copy with the same shape, without undefined fields. Times and durations become numbers of hours. */
  normalize<Value>(value: Value, field = ""): Value {
    return this.#normalize(value, field) as Value;
  }

  /** The name that an ID has got, if it has appeared. */
  knownAs(id: string): string | undefined {
    if (id.startsWith("own-")) return id;
    if (id.startsWith("repeat:")) return id.replace(/\d{13}/, (at) => `hour ${this.#side.clock.hourOf(Number(at))}`);
    return this.#aliases.get(id);
  }

  /** After `obliterate`, Redis counts its IDs from 1 again. */
  forgetIds(): void {
    this.#aliases.clear();
  }

  #aliasOf(id: string): string {
    if (this.knownAs(id) === undefined) this.#aliases.set(id, `job ${this.#aliases.size + 1}`);
    return this.knownAs(id)!;
  }

  #normalize(value: unknown, field: string): unknown {
    if (opaqueFields.has(field) || value === null || value === undefined) return value;
    if (Array.isArray(value)) return value.map((item) => this.#normalize(item, field));
    if (typeof value === "object") {
      // Sorted, so that IDs appear in the same order on both sides.
      const fields = Object.entries(value).sort(([one], [other]) => one.localeCompare(other));
      const defined = fields.filter(([, item]) => item !== undefined);
      return Object.fromEntries(defined.map(([name, item]) => [name, this.#normalize(item, name)]));
    }
    const { clock, prefix } = this.#side;
    const number = Number(value);
    // The `delay` of an event is a due time.
    if (instantFields.has(field) || (spanFields.has(field) && number > clock.startOf(0) - dayMs))
      return clock.hourOf(number);
    if (spanFields.has(field)) return number < 0 ? number : Math.round(number / hourMs);
    if (typeof value !== "string") return value;
    // The ID of a dropped duplicate belongs to no job.
    if (field === "deduplicatedJobId") return "an ID";
    // The frames of an error that BullMQ has created depend on the backend.
    if (field === "stacktrace") return value.replace(/\n {4}at .*/g, "");
    if (idFields.has(field)) return this.#aliasOf(value);
    if (field === "message") return value.replace(/(?<=[Jj]ob )(?!is|has)\S*[^\s.]/, (id) => this.#aliasOf(id));
    return value.replaceAll(prefix, "bull");
  }
}
