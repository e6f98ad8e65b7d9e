/** Prints the log of a seed or peer: lines and warnings for people, or one JSON event a line. */
import type { JournalOptions, LogLevel } from "../../../peer/observe/journal-options.ts";
import type { Output } from "./output.ts";

/**
 * Journal callbacks that print what `--log-level` allows.
 *
 * @param fieldsOf - makes the JSON fields of an event
 * @param line - stream for lines: stdout if the program has no other results, else stderr
 */
export function printedLog<Event extends { readonly type: string }>(
  output: Output,
  fieldsOf: (event: Event) => object,
  line: "stdout" | "stderr",
): Required<Pick<JournalOptions<Event>, "onEvent" | "onLine" | "onWarning">> {
  const print = (text: string, level: LogLevel) =>
    line === "stdout" ? output.log(text, level) : output.note(text, level);
  return {
    onEvent(event, level) {
      const fields = fieldsOf(event);
      output.event(event.type, fields, level);
      // Frequent events have no text of their own.
      if (level === "debug") print(`${event.type} ${JSON.stringify(fields)}`, level);
    },
    onLine: (text) => print(text, "info"),
    onWarning(text) {
      output.warning(text);
      output.event("warning", { text }, "warning");
    },
  };
}
