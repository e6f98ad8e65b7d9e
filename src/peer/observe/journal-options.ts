/**
 * Options for logging the events of a seed or peer. These types are public, so they must not depend on Node.js types.
 */

/** Importance of an event. `debug` events happen all the time. */
export type LogLevel = "error" | "warning" | "info" | "debug";

/** Receivers of events, log lines and warnings. If one of them throws, the process emits one warning. */
export interface JournalOptions<Event> {
  /**
   * Folder for the log file, such as `seedlog_<port>.txt`. It is created if necessary. At 10 MiB, the file is rotated to
   * `<name>.1`. If it can't be written, there is a warning. Default: no log file.
   */
  readonly logDir?: string | undefined;
  /** Called for each event, before its lines and its warning. */
  readonly onEvent?: (event: Event, level: LogLevel) => void;
  /** Called for each line of the log, for example to show it on the screen. */
  readonly onLine?: (line: string) => void;
  /** Called for refused connections and other problems, some ten times a second at most. The log has them too. */
  readonly onWarning?: (line: string) => void;
}
