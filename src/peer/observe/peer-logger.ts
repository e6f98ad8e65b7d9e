/** Writes the events and warnings of a peer to the logger of its application. */
import { HearsayError } from "../api/errors.ts";
import type { Peer } from "../api/peer.ts";
import { eventFields } from "./event-fields.ts";
import { type LoggedEvent, watchEvents } from "./events.ts";
import { printable } from "./format.ts";
import type { Logger } from "./logger.ts";
import { formatterOf } from "./peer-journal.ts";
import type { PeerWatch } from "./peer-watch.ts";
import { Warnings } from "./warnings.ts";

type Level = keyof Logger;

/** The signature of pino's methods. */
type WithFields = (fields: object, message: string) => unknown;

const levels: readonly Level[] = ["debug", "info", "warn", "error"];
/** The rate limit period for warnings. A problem may last for days, and ten lines a minute are enough to notice it. */
const limitMs = 60_000;
/**
 * Events that are logged as `debug`. They are frequent in a healthy network, and would clutter the application's log.
 */
const routine: ReadonlySet<LoggedEvent["type"]> = new Set(["link", "unlink", "update"]);
const warnedIfUnheard = [
  "storage",
  "unsent",
  "unclaimed",
  "gap",
  "overflow",
  "duplicate-identity",
  "duplicate-name",
  "duplicate-address",
  "queue-trouble",
  "attempt-failed",
  "handler-error",
] as const;

/** @throws HearsayError `bad-option` if this is neither a logger nor undefined */
export function checkLogger(logger: Logger | undefined): void {
  const missing = levels.filter((level) => typeof logger?.[level] !== "function");
  if (logger === undefined || missing.length === 0) return;
  throw new HearsayError("bad-option", `logger must be like pino or console, but has no ${missing.join(", ")}`);
}

/** Logs the events of a peer from now on. Returns a function that logs other warnings. */
export function logTo(
  logger: Logger,
  peer: Peer,
  watch: PeerWatch,
  directory?: { readonly path: string; readonly isNew: boolean },
): (warning: string, frames?: readonly string[]) => void {
  const { id: self, address, network } = peer;
  const log = (level: Level, event: string, line: string, fields: object = {}) =>
    write(logger, level, printable(line), { event, self, ...fields });
  // Each kind of warning has its own rate limit, so that a flood of one kind can't hide the others.
  const limits = new Map<string, Warnings>();
  const limitOf = (level: Level, event: string) => {
    const key = `${level} ${event}`;
    if (!limits.has(key)) limits.set(key, new Warnings((line) => log(level, event, `${line} (${event})`), limitMs));
    return limits.get(key)!;
  };
  const formatter = formatterOf(peer);
  watchEvents(watch.events, (event) => {
    const [line] = formatter.linesOf(event);
    const [warning] = formatter.warningsOf(event);
    if (warning === undefined) {
      log(line === undefined ? "debug" : levelOf(event), event.type, line ?? event.type, eventFields(event));
      return;
    }
    const level = isLoss(event) || event.type === "handler-error" ? "error" : "warn";
    if (limitOf(level, event.type).admit()) log(level, event.type, warning, eventFields(event));
  });
  // The peer warns about these events itself if they have no listener. Add empty listeners, or they would be logged
  // twice.
  for (const type of warnedIfUnheard) peer.on(type, () => {});
  watch.whenEnded(() =>
    queueMicrotask(() => {
      for (const limit of limits.values()) limit.flush();
    }),
  );
  const dataDir = directory?.path;
  const where = dataDir === undefined ? "" : `, with the data directory ${dataDir}`;
  log("info", "listening", `Listening at ${address} as ${self}, in "${network}"${where}`, {
    address,
    network,
    ...(dataDir && { dataDir }),
  });
  if (directory?.isNew)
    log("info", "directory-created", newDirectoryText(directory.path, network), { dataDir, network });
  return (warning, frames = []) => {
    // A line is all that loggers such as the console get, so the frames are no field.
    const line = frames.length === 0 ? warning : `${warning}. Thrown ${frames.join(", ")}`;
    if (limitOf("warn", "warning").admit()) log("warn", "warning", line);
  };
}

/** The line with which a process says that it has created its data directory. */
export function newDirectoryText(path: string, network: string): string {
  return `Created the data directory ${path} for the network ${JSON.stringify(network)}`;
}

/** Logs a warning before there is a peer. */
export function logWarning(logger: Logger, warning: string): void {
  write(logger, "warn", printable(warning), { event: "warning" });
}

function levelOf(event: LoggedEvent): Level {
  if (routine.has(event.type) || ("peer" in event && event.peer.isObserver)) return "debug";
  return event.type === "dead" ? "warn" : "info";
}

/** Whether data is lost, a job is given up, or the peer can't work. */
function isLoss(event: LoggedEvent): boolean {
  if (event.type === "unsent" || event.type === "unclaimed" || event.type === "duplicate-identity") return true;
  if (event.type === "attempt-failed") return event.isLast;
  if (event.type === "gap") return event.count > 0;
  if (event.type === "storage") return event.lost !== undefined;
  return event.type === "credentials" && event.state === "expired";
}

function write(logger: Logger, level: Level, line: string, fields: object): void {
  try {
    // Detect pino by `bindings`. Testing for `child` would also match winston, which takes the message first.
    const isPino = "bindings" in logger;
    if (!isPino && level === "debug") return;
    const result = isPino
      ? (logger[level] as unknown as WithFields)({ hearsay: fields }, line)
      : logger[level](`hearsay: ${line}`);
    if (result instanceof Promise) result.catch(() => {});
  } catch {
    // A logger's error can't be reported anywhere else, and a full disk must not crash the peer.
  }
}
