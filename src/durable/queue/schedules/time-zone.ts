/** The UTC offsets of time zones, as this process's `Intl` knows them. All functions throw for an unknown zone. */
import { lruSet } from "../../../protocol/core/collections/lru.ts";

/** Creating a format takes far longer than using it, so formats are cached. */
const formats = new Map<string, Intl.DateTimeFormat>();
const formatsMax = 512;

function formatOf(timeZone: string): Intl.DateTimeFormat {
  const format =
    formats.get(timeZone) ??
    new Intl.DateTimeFormat("en-US", {
      timeZone,
      hourCycle: "h23",
      year: "numeric",
      month: "numeric",
      day: "numeric",
      hour: "numeric",
      minute: "numeric",
      second: "numeric",
    });
  lruSet(formats, timeZone, format, formatsMax);
  return format;
}

/** How far the zone's local time is ahead of UTC at an instant. */
export function offsetMsAt(timeZone: string, at: number): number {
  const parts = formatOf(timeZone).formatToParts(at);
  const part = (name: string): number => Number(parts.find(({ type }) => type === name)!.value);
  const local = Date.UTC(part("year"), part("month") - 1, part("day"), part("hour"), part("minute"), part("second"));
  return local - Math.floor(at / 1_000) * 1_000;
}

/**
 * The instant after `from`, and up to `to`, at which a new offset begins. `from` and `to` may be at most two days
 * apart, because changes that cancel each other are not found.
 */
export function offsetChangeIn(timeZone: string, from: number, to: number): number | undefined {
  const offsetMs = offsetMsAt(timeZone, from);
  if (offsetMsAt(timeZone, to) === offsetMs) return undefined;
  let [before, after] = [from, to];
  while (after - before > 1) {
    const middle = Math.floor((before + after) / 2);
    if (offsetMsAt(timeZone, middle) === offsetMs) before = middle;
    else after = middle;
  }
  return after;
}
