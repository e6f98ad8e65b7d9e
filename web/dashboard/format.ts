/** Formats numbers and times for the page. */

/** How long something has lasted: `12 s`, `3 min`, `2 h`. */
export function formatDuration(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1_000));
  if (seconds < 100) return `${seconds} s`;
  const minutes = Math.round(seconds / 60);
  if (minutes < 100) return `${minutes} min`;
  const hours = Math.round(minutes / 60);
  return hours < 72 ? `${hours} h` : `${Math.round(hours / 24)} d`;
}

/** How long something took: `0.4 ms`, `12 ms`, `1.2 s`. A dash if unknown. */
export function formatLatency(ms: number | null | undefined): string {
  if (ms === null || ms === undefined) return "–";
  if (ms < 10) return `${ms.toFixed(1)} ms`;
  return ms < 1_000 ? `${Math.round(ms)} ms` : `${(ms / 1_000).toFixed(1)} s`;
}

/**
 * The time between two readings of different clocks, in whole milliseconds: `3 ms on the way`. Empty if the sender's
 * clock is so far ahead that the number is meaningless.
 */
export function formatTransit(ms: number): string {
  // Rounding alone can produce -1.
  if (ms < -1) return "";
  return `${ms < 1 ? "under 1 ms" : formatLatency(ms).replace(".0 ms", " ms")} in flight`;
}

/** A rate: `0.4/s`, `1,200/s`. Three dots while it is not known. */
export function formatRate(perS: number | null | undefined): string {
  if (perS === null || perS === undefined) return "…";
  return `${perS < 10 ? perS.toFixed(1) : formatNumber(Math.round(perS))}/s`;
}

/** A number of bytes: `0`, `980 B`, `1.2 kB`. A dash if unknown. */
export function formatBytes(count: number | null): string {
  if (count === null) return "–";
  if (count < 1_000) return count === 0 ? "0" : `${count} B`;
  if (count < 1e6) return `${(count / 1_000).toFixed(1)} kB`;
  return count < 1e9 ? `${(count / 1e6).toFixed(1)} MB` : `${(count / 1e9).toFixed(1)} GB`;
}

const digits = new Intl.NumberFormat("en", { useGrouping: true });

/** A number: `12,345`. */
export function formatNumber(count: number): string {
  return digits.format(count);
}

/** A number of things: `1 peer`, `2 peers`. */
export function counted(count: number, noun: string): string {
  return `${formatNumber(count)} ${noun}${count === 1 ? "" : "s"}`;
}

/** A time in the time zone of this machine: `14:03:07`. */
export function formatTime(at: number): string {
  return new Date(at).toLocaleTimeString("en-GB");
}

/** A date and a time that name their time zone: `10 Jan 2027, 03:00:00 GMT-5`. The default is this machine's zone. */
export function formatDateTime(at: number, timeZone?: string): string {
  const clock = { hour: "2-digit", minute: "2-digit", second: "2-digit", timeZoneName: "short" } as const;
  try {
    return new Date(at).toLocaleString("en-GB", {
      day: "numeric",
      month: "short",
      year: "numeric",
      ...clock,
      timeZone,
    });
  } catch {
    // The browser does not know this zone.
    return formatDateTime(at);
  }
}

/** The message of an error as a sentence, with a capital and a full stop. */
export function sentence(text: string): string {
  const whole = text.charAt(0).toUpperCase() + text.slice(1);
  return /[.!?]$/.test(whole) ? whole : `${whole}.`;
}

/** The start of a text, with an ellipsis if it is longer. */
export function startOf(text: string, characters: number): string {
  return text.length <= characters ? text : `${text.slice(0, characters).replace(/[\ud800-\udbff]$/, "")}…`;
}
