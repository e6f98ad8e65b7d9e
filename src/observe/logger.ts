/** The logger of an application. This type is public, so it must not depend on Node.js types. */

/**
 * A logger of pino, `console`, or any object with these four methods. pino gets the fields of an event and a message.
 * All others get one line, and nothing at the level `debug`. Errors of a logger are ignored.
 */
export interface Logger {
  debug(line: string): unknown;
  info(line: string): unknown;
  warn(line: string): unknown;
  error(line: string): unknown;
}
