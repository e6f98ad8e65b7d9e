/** Describes what a handler has thrown, which can be any value. */

import { errorCharactersMax } from "../model/records.ts";
import { truncate } from "../model/truncate.ts";

const stackCharactersMax = 2_000;
/** A stack begins with the message, and a long one would leave no space for the frames. */
const headCharactersMax = 200;
/** The limits for the frames in a warning. The first is the default of `Error.stackTraceLimit`. */
const framesMax = 10;
const frameCharactersMax = 300;
/** A frame ends with its position. This tells it from the lines of a message that the application has replaced since. */
const frameEnd = /:\d+:\d+\)?$|\((?:native|<anonymous>|index \d+)\)$/;

/** The message, up to the limit for a stored error. `redact` gets it before it is cut. */
export function messageOf(error: unknown, redact = (message: string): string => message): string {
  try {
    const { message, errors } = Object(error) as Partial<AggregateError>;
    // A refused connection to a host with several addresses is an AggregateError without a message.
    const text = String(message || (errors?.[0] instanceof Error ? errors.join("; ") : error));
    return truncate(redact(text === "[object Object]" ? JSON.stringify(error) : text), errorCharactersMax);
  } catch {
    return "the handler threw a value that can't be converted to a string";
  }
}

/**
 * The frames of an error's stack, for a warning. A stack begins with the message, which may quote the payload, even in
 * lines that look like frames. So only what follows the message counts.
 */
export function framesOf(error: unknown): string[] {
  try {
    const { stack, message } = Object(error) as Partial<Error>;
    if (typeof stack !== "string") return [];
    const at = typeof message === "string" ? stack.indexOf(message) : -1;
    const lines = (at < 0 ? stack : stack.slice(at + message!.length)).split("\n").slice(1);
    return lines
      .filter((line) => /^\s+at /.test(line) && frameEnd.test(line))
      .slice(0, framesMax)
      .map((line) => truncate(line.trim(), frameCharactersMax));
  } catch {
    // A getter has thrown.
    return [];
  }
}

/**
 * An error's stack, or undefined if it has none. The message of its cause is appended, because errors such as "fetch
 * failed" are useless without it.
 */
export function stackOf(error: unknown): string | undefined {
  try {
    const { stack, message, cause } = Object(error) as Partial<Error>;
    if (typeof stack !== "string" || stack === "") return undefined;
    const isLong = typeof message === "string" && message.length > headCharactersMax;
    const frames = isLong ? stack.replace(message, () => `${message.slice(0, headCharactersMax)}…`) : stack;
    const tail = cause === undefined ? "" : `\nCaused by: ${messageOf(cause).slice(0, headCharactersMax)}`;
    return truncate(frames, stackCharactersMax - tail.length) + tail;
  } catch {
    // A getter has thrown. The attempt must still end.
    return undefined;
  }
}
