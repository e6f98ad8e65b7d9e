/** The logger of an application. This type is public, so it must not depend on Node.js types. */

/**
 * A pino logger, `console`, or any object with these four methods. pino gets each event's fields and a message. Other
 * loggers get a single line, and no `debug` output. Errors thrown by the logger are ignored.
 */
export interface Logger {
  /** Gets details for debugging. Called only on a pino logger. */
  debug(line: string): unknown;
  /** Gets normal events. */
  info(line: string): unknown;
  /** Gets problems that may need attention. */
  warn(line: string): unknown;
  /** Gets failures. */
  error(line: string): unknown;
}
