/** The questions that the page asks before it stores a payload that is probably not what the user wants. */
import type { JobPayloadAnswer } from "../../../src/operate/http/schemas.ts";
import { printableText } from "../escapes.ts";
import { sentence, startOf } from "../format.ts";

/** How much of somebody else's payload a question quotes. */
const quotedMax = 300;

/**
 * Asks whether to store broken JSON. Payloads can be any text, so only one that is meant to be JSON is checked: an edit
 * of a payload that was JSON, or a new payload that begins as JSON does.
 *
 * @param original - the payload that was edited. Undefined for a new job
 */
export function jsonQuestion(text: string, original?: string): string | undefined {
  const isMeant = original === undefined ? /^\s*[{[]/.test(text) : jsonFaultOf(original) === undefined;
  const fault = isMeant ? jsonFaultOf(text) : undefined;
  if (fault === undefined) return undefined;
  const verb = original === undefined ? "Add" : "Save";
  return `The payload is not valid JSON, so a handler that parses it will fail. ${sentence(printableText(fault))}\n\n${verb} it anyway?`;
}

/** Asks whether to overwrite a payload that somebody else has changed during the edit. */
export function conflictQuestion({ text }: JobPayloadAnswer): string {
  const current = text === null ? "(binary)" : printableText(startOf(text, quotedMax));
  return `Somebody has changed this payload since you began to edit it. It is now:\n\n${current}\n\nReplace it with your version?`;
}

function jsonFaultOf(text: string): string | undefined {
  try {
    JSON.parse(text);
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}
