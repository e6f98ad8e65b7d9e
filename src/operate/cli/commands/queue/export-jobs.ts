/**
 * Writes and reads the jobs of an export. Each attribute gets a separate line, since a log can be larger than any job.
 */
import { isUtf8 } from "node:buffer";
import {
  type AttributeName,
  type AttributeRecord,
  awaitsChildren,
  childAttribute,
  childrenDetail,
  childrenEndAttribute,
  childStates,
  decodeChild,
  dedupeRoles,
  durationMaxMs,
  failureRules,
  idOf,
  isMarkedOverdue,
  type JobRecord,
  type JobSettings,
  jobOf,
  logFloor,
  logPrefix,
  optionsOf,
  placements,
  type StateExtension,
  type StateRecord,
  settingsOf,
  type WholeJob,
} from "../../../../durable/queue/internal.ts";
import type { AddOptions } from "../../../../durable/queue/types.ts";
import {
  checkedObject,
  choiceOf,
  countMax,
  type Fields,
  integerOf,
  isObject,
  jobKeyOf,
  lineOf,
  parsed,
  payloadOf,
  stringOf,
  timeMax,
} from "./export-fields.ts";

const states = ["waiting", "waiting-children", "running", "failed", "completed", "doubtful"] as const;
const timeFields = {
  waiting: "dueAt",
  running: "dueAt",
  failed: "failedAt",
  doubtful: "failedAt",
  completed: "completedAt",
} as const;
const jobFields =
  "id key state addedAt dueAt failedAt completedAt priority attempts crashes error dedupeKey options extension text base64".split(
    " ",
  );
const extensionFields: readonly (keyof StateExtension)[] = [
  "placement",
  "dedupeRole",
  "delayMs",
  "claims",
  "claimedAt",
  "finishedAt",
  "claimer",
  "leaseMs",
  "isStalled",
];
/** The settings that are not options of `add`. They are listed as a record, so that a missing one fails to compile. */
const extendedSettings = Object.keys({
  dedupe: true,
  isFirst: true,
  schedule: true,
  label: true,
  createdAt: true,
  dueAt: true,
  adapter: true,
} satisfies Record<Exclude<keyof JobSettings, keyof AddOptions | "flow">, true>);
const settingFields = [
  ...Object.keys(optionsOf.job).filter((name) => name !== "priority"),
  "replace",
  "group",
  ...extendedSettings,
];
const holdsJson: Readonly<Record<string, boolean>> = {
  progress: true,
  result: true,
  trace: true,
  error: false,
  parent: true,
  failedChild: true,
  [childAttribute]: false,
  [childrenEndAttribute]: false,
  [logFloor]: false,
} satisfies Record<
  Exclude<AttributeName, "payload"> | typeof logFloor | typeof childAttribute | typeof childrenEndAttribute,
  boolean
>;

/** With these limits, the strings still fit into one message together with the largest job. */
const errorMaxBytes = 4_096;
const claimerMaxBytes = 3_072;
const attributeNameMaxBytes = 128;

/** The lines of one job. A claim's token is left out, because an import ends the claim. */
export function jobLines({ record, state, attributes = [] }: WholeJob): string {
  const id = idOf(record);
  const phase = state?.phase === "detached" ? "running" : (state?.phase ?? "waiting");
  const extension = state?.extension;
  const payload = Buffer.from(record.payload, "latin1");
  // An import rejects U+FFFD in `text` as a sign of a wrong encoding, so a payload that contains it is written as
  // base64.
  const isText = isUtf8(payload) && !payload.includes("\ufffd");
  const line = lineOf({
    id,
    key: record.key || undefined,
    state: awaitsChildren(state) ? "waiting-children" : phase,
    addedAt: record.addedAt,
    [timeFields[phase]]: state?.at ?? record.dueAt,
    priority: (extension ?? record).priority,
    attempts: state?.attempts ?? 0,
    crashes: state?.crashes ?? 0,
    error:
      phase === "running" || phase === "doubtful" || !state?.detail || isMarkedOverdue(state) || awaitsChildren(state)
        ? undefined
        : state.detail,
    dedupeKey: record.dedupeKey || undefined,
    options: record.settings === "" ? undefined : settingsOf(record),
    extension: extension && Object.fromEntries(extensionFields.map((name) => [name, extension[name]])),
    ...(isText ? { text: payload.toString() } : { base64: payload.toString("base64") }),
  });
  return (
    line + attributes.map(({ name, version, value }) => lineOf({ job: id, attribute: name, version, value })).join("")
  );
}

/** Validates a job's line, and returns the job without its attributes. @param maxBytes - the limit for its size */
export function wholeJobOf(fields: Fields, maxBytes: number): WholeJob {
  checkedObject("a job", fields, jobFields);
  const key = jobKeyOf(fields, "id");
  const shown = choiceOf(fields, "state", states);
  const phase = shown === "waiting-children" ? "waiting" : shown;
  const at = integerOf(fields, timeFields[phase], 0, timeMax);
  const addedAt = Math.min(at, integerOf(fields, "addedAt", 0, timeMax));
  const attempts = integerOf(fields, "attempts", 0, countMax);
  const crashes = integerOf(fields, "crashes", 0, countMax);
  const error = fields.error === undefined ? "" : stringOf(fields, "error", errorMaxBytes);
  const detail = shown === "waiting-children" ? childrenDetail : phase === "doubtful" ? "" : error;
  const record = { ...contentOf(fields, maxBytes), ...key, addedAt, dueAt: at };
  const state: StateRecord = { type: "state", ...key, version: 1, phase, attempts, crashes, at, detail };
  if (fields.extension === undefined) {
    const isUntouched = phase === "waiting" && attempts === 0 && crashes === 0 && detail === "";
    return { record, state: isUntouched ? undefined : state };
  }
  const extension = extensionOf(checkedObject("extension", fields.extension, extensionFields), record.priority);
  if (extension.dedupeRole === "parked" && (phase !== "waiting" || record.dedupeKey === ""))
    throw new Error("a parked job must be waiting, and have a dedupeKey");
  if (extension.dedupeRole === "parked" && settingsOf(record).group !== undefined)
    throw new Error("a parked job can't have a group");
  return { record, state: { ...state, extension } };
}

/** Reads a job's payload, keys, priority and options, with the checks of `add`. */
export function contentOf(fields: Fields, maxBytes: number): JobRecord {
  const { key, priority, dedupeKey, options = {} } = fields;
  const settings = checkedObject("options", options, settingFields);
  const extended = Object.entries(settings).filter(([name]) => extendedSettings.includes(name));
  checkExtendedSettings(settings);
  if (settings.group !== undefined && extended.length > 0)
    throw new Error("a job of BullMQ or of a schedule can't have a group");
  const more = extended.length === 0 ? undefined : Object.fromEntries(extended);
  return jobOf("", payloadOf(fields), { ...settings, key, priority, dedupeKey } as AddOptions, maxBytes, more);
}

/** BullMQ stores whatever the application gave it, so this checks only the values that the queue computes with. */
function checkExtendedSettings(settings: Fields): void {
  const { schedule, createdAt, adapter = {}, dedupe = {} } = settings;
  if (schedule !== undefined && schedule !== null) stringOf(settings, "schedule");
  if (typeof createdAt === "object" && createdAt !== null) throw new Error("createdAt must be a number");
  if (settings.dueAt !== undefined) integerOf(settings, "dueAt", 0, timeMax);
  if (!isObject(adapter)) throw new Error("adapter must be an object");
  const mode = checkedObject("dedupe", dedupe, ["windowMs", "extends", "replaces", "reschedules", "follows"]);
  if (mode.windowMs !== undefined) integerOf(mode, "windowMs", 0, durationMaxMs);
}

function extensionOf(fields: Fields, priority: number): StateExtension {
  return {
    priority,
    placement: choiceOf(fields, "placement", placements),
    dedupeRole: choiceOf(fields, "dedupeRole", dedupeRoles),
    delayMs: integerOf(fields, "delayMs", 0, timeMax),
    claims: integerOf(fields, "claims", 0, countMax),
    claimedAt: integerOf(fields, "claimedAt", -1, timeMax),
    finishedAt: integerOf(fields, "finishedAt", -1, timeMax),
    token: "",
    claimer: stringOf(fields, "claimer", claimerMaxBytes),
    leaseMs: integerOf(fields, "leaseMs", 0, durationMaxMs),
    endedVersion: 0,
    isStalled: choiceOf(fields, "isStalled", [true, false]),
  };
}

/** The queue follows these addresses whenever the job ends, so a wrong one would fail each of those calls. */
function checkFlowAttribute(name: string, value: string): void {
  if (name !== childAttribute && name !== "parent" && name !== "failedChild") return;
  const isChild = name === childAttribute;
  if (isChild && !(value.includes("\n") && Array.isArray(parsed(value.split("\n", 1)[0]!))))
    throw new Error("the value of child must begin with a line that has a JSON array");
  const address = isChild
    ? { ...decodeChild({ value }) }
    : checkedObject(name, parsed(value), ["queue", "job", "onFailure"]);
  for (const field of ["queue", "job"]) stringOf(address, field, errorMaxBytes);
  if ("onFailure" in address) choiceOf(address, "onFailure", failureRules);
  if (!isChild || choiceOf(address, "state", childStates) !== "processed") return;
  if (address.value !== "" && parsed(String(address.value)) === undefined)
    throw new Error("the result of a child must be JSON");
}

/** Validates the line of an attribute, such as a job's progress or log. @param maxBytes - the limit for its size */
export function attributeOf(fields: Fields, maxBytes: number): AttributeRecord {
  checkedObject("an attribute", fields, ["job", "attribute", "version", "value"]);
  const name = stringOf(fields, "attribute", attributeNameMaxBytes);
  if (!name.startsWith(logPrefix)) choiceOf(fields, "attribute", Object.keys(holdsJson));
  const value = stringOf(fields, "value", maxBytes - Buffer.byteLength(name));
  if (holdsJson[name] && value !== "" && parsed(value) === undefined)
    throw new Error(`the value of ${name} must contain JSON`);
  checkFlowAttribute(name, value);
  return {
    type: "attribute",
    ...jobKeyOf(fields, "job"),
    name,
    version: integerOf(fields, "version", 1, timeMax),
    value,
  };
}
