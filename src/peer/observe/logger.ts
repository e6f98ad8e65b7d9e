/** The logger of an application. This type is public, so it must not depend on Node.js types. */

/**
 * A pino logger, `console`, or any object with these four methods. pino gets each event's fields and a message. Other
 * loggers get a single line, and no `debug` output. Errors thrown by the logger are ignored.
 *
 * In a handler's error, words from the payload are replaced with `[payload]`:
 *
 * - Encoded or derived values, and words shorter than three characters, are not found.
 * - JSON field names, network error codes, HTTP statuses, and common words such as `connection refused` are kept.
 * - An IP address, or a domain that a host shares with a mail address or URL in the payload, is kept unless the payload
 *   contains the whole host.
 * - The password of a URL is always hidden.
 * - The whole message is withheld if the payload exceeds 1 MiB.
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
