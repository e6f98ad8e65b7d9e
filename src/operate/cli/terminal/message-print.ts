/** Formats messages: as JSON fields for programs, as lines for people. */

import type { ReceivedMessage } from "../../../peer/api/messages/received-message.ts";
import { printable, textOf } from "../../../peer/observe/format.ts";

/** A message, an answer or a shared value. */
type WithPayload = Pick<ReceivedMessage, "payload" | "text">;

/** The fields of a `message` event. A payload that is not UTF-8 is in `base64`. */
export function messageFields(message: ReceivedMessage): object {
  const { id, topic, origin, address, publishedAt } = message;
  return { id, topic, origin, address, publishedAt, ...payloadFields(message) };
}

/** One line with the publisher's address. Control characters are made visible. */
export function messageLine(message: ReceivedMessage, isChat: boolean): string {
  const text = textOf(message);
  const { length } = message.payload;
  const printed = text === undefined ? `(${length} bytes that are no text)` : printable(text.replace(/\r?\n$/, ""));
  return isChat ? `${message.address}: ${printed}` : `[${printable(message.topic)}] ${message.address}: ${printed}`;
}

/** The payload, with a line end. A payload that is not UTF-8 is in base64. */
export function payloadText(message: WithPayload): string {
  const text = textOrBase64(message);
  return text.endsWith("\n") ? text : `${text}\n`;
}

/** The JSON field of a payload: `text`, or `base64` if it is not UTF-8. */
export function payloadFields(message: WithPayload): object {
  const text = textOf(message);
  return text === undefined ? { base64: textOrBase64(message) } : { text };
}

/** The payload as text, or in base64 if it is not UTF-8. */
export function textOrBase64(message: WithPayload): string {
  return textOf(message) ?? Buffer.from(message.payload).toString("base64");
}
