/**
 * Options for logging the events of a seed or peer. These types are public, so they must not depend on Node.js types.
 */

/** Importance of an event. `debug` events happen all the time. */
export type LogLevel = "error" | "warning" | "info" | "debug";

/** Receivers of events, log lines and warnings. */
export interface JournalOptions<Event> {
  /** Folder for the log file. Default: no log file. If the file can't be written, there is a warning. */
  readonly logDir?: string | undefined;
  /** Called for each event, before its lines and its warning. */
  readonly onEvent?: (event: Event, level: LogLevel) => void;
  /** Called for each line of the log, for example to show it on the screen. */
  readonly onLine?: (line: string) => void;
  /** Called for refused connections and other problems, some ten times a second at most. The log has them too. */
  readonly onWarning?: (line: string) => void;
}
