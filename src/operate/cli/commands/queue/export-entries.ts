/**
 * Writes and reads the lines of an export that are not jobs, such as settings and schedules. A leader uses these
 * entries without checking them, so each kind is validated completely here.
 */
import { isDeepStrictEqual } from "node:util";
import {
  checkedKey,
  checkedScheduleName,
  checkedSettings,
  contentBytes,
  durationMaxMs,
  type EntryKind,
  type EntryRecord,
  splitName,
  timingOf,
} from "../../../../durable/queue/internal.ts";
import {
  checkedObject,
  checkJson,
  choiceOf,
  type Fields,
  integerOf,
  isObject,
  jobKeyOf,
  lineOf,
  parsed,
  stringOf,
  timeMax,
} from "./export-fields.ts";
import { contentOf } from "./export-jobs.ts";

/**
 * The limit for an entry's name. The name becomes part of an export's cursor, which must fit into a message's header.
 */
const nameMaxBytes = 1_024;

const checks: Readonly<Record<EntryKind, (name: string, value: unknown, maxBytes: number) => void>> = {
  setting: checkSetting,
  schedule: checkSchedule,
  history: checkHistory,
  label: (_name, value) => stringOf({ value }, "value"),
  rate: (_name, value) => integerOf({ value }, "value"),
  dedupe(name, value) {
    checkedKey("name", name);
    const window = checkedObject("value", value, ["id", "name"]);
    jobKeyOf(window, "id");
    checkedKey("value.name", window.name);
  },
};

/** Writes an entry as one line, with its stored name split into a kind and a name. */
export function entryLine(entry: EntryRecord): string {
  const [kind, name] = splitName(entry);
  const value = portable(kind, JSON.parse(entry.value));
  return lineOf({ entry: kind, name, expiresAt: entry.expiresAt || undefined, value });
}

/** Drops a schedule's history, which the export format has no field for. The schedule works without it. */
function portable(kind: EntryKind, value: unknown): unknown {
  if (kind !== "schedule" || !isObject(value)) return value;
  const { history: _history, ...schedule } = value;
  return schedule;
}

/** Validates the line of an entry, and returns its record. @param maxBytes - the limit for the record's size */
export function entryOf(fields: Fields, maxBytes: number): EntryRecord {
  const kind = choiceOf(fields, "entry", Object.keys(checks) as EntryKind[]);
  const expires = kind === "dedupe" || kind === "rate";
  checkedObject(`a ${kind} entry`, fields, ["entry", "name", "value", ...(expires ? ["expiresAt"] : [])]);
  const name = stringOf(fields, "name", nameMaxBytes);
  const expiresAt = expires ? integerOf(fields, "expiresAt", 1, timeMax) : 0;
  if (fields.value === undefined || fields.value === null) throw new Error("an entry must have a value");
  const value = portable(kind, fields.value);
  checks[kind](name, value, maxBytes);
  const entry: EntryRecord = {
    type: "entry",
    name: `${kind}:${name}`,
    at: 0,
    step: 0,
    expiresAt,
    value: JSON.stringify(value),
  };
  // A schedule grows a little as it advances, and must still fit into a message then.
  const limit = kind === "schedule" ? Math.floor(0.75 * maxBytes) : maxBytes;
  if (contentBytes(entry) > limit)
    throw new Error(`the ${kind} has ${contentBytes(entry)} bytes, and the limit is ${limit}`);
  return entry;
}

/**
 * Validates a setting. `concurrency` and `rateLimit` have their own checks, because BullMQ can set them to 0, which
 * `configure` refuses.
 */
function checkSetting(name: string, value: unknown): void {
  if (name === "concurrency") integerOf({ concurrency: value }, name);
  else if (name === "rateLimit") {
    const limit = checkedObject(name, value, ["max", "perMs"]);
    integerOf(limit, "max");
    integerOf(limit, "perMs", 1, durationMaxMs);
  } else
    checkedSettings({
      [choiceOf({ name }, "name", ["concurrency", "rateLimit", "keepCompleted", "keepFailed"])]: value,
    });
}

function checkSchedule(name: string, value: unknown, maxBytes: number): void {
  checkedScheduleName(name);
  const schedule = checkedObject("a schedule", value, ["timing", "template", "run", "nextAt", "adapter"]);
  integerOf(schedule, "nextAt", 0, schedule.timing === undefined ? Number.MAX_SAFE_INTEGER : 10 * timeMax);
  if (schedule.timing !== undefined) {
    const timing = checkedObject("timing", schedule.timing, ["everyMs", "cron", "timeZone"]);
    if ("cron" in timing) stringOf(timing, "timeZone");
    // Check from time 0, so that a cron expression whose last run has passed since the export is still accepted.
    timingOf(timing, 0);
  }
  if (schedule.adapter !== undefined && !isObject(schedule.adapter)) throw new Error("adapter must be an object");

  const run = checkedObject("run", schedule.run, ["producer", "seq", "addedAt", "dueAt"]);
  jobKeyOf({ run: `${stringOf(run, "producer")}.${integerOf(run, "seq")}` }, "run");
  for (const time of ["addedAt", "dueAt"]) integerOf(run, time, 0, timeMax);

  const template = checkedObject("template", schedule.template, ["priority", "settings", "base64"]);
  integerOf(template, "priority", -(2 ** 31), 2 ** 31 - 1);
  const settings = stringOf(template, "settings", maxBytes);
  checkJson("settings", settings, maxBytes);
  const options = parsed(settings);
  if (!isObject(options) || options.schedule !== name)
    throw new Error("settings must be JSON that names this schedule");
  // Runs get these settings as they are, so nothing may be left to the defaults of `add`.
  const checked = contentOf({ base64: template.base64, options }, Number.POSITIVE_INFINITY);
  if (!isDeepStrictEqual(parsed(checked.settings), options)) throw new Error("settings has an incomplete option");
}

function checkHistory(name: string, value: unknown): void {
  if (name.endsWith(" minutes")) {
    if (!Array.isArray(value) || !value.every(Number.isSafeInteger))
      throw new Error("value must be a list of integers");
    return;
  }
  const names = ["total", "minuteAt", "minuteTotal"];
  const history = checkedObject("value", value, names);
  for (const field of names) integerOf(history, field);
}
