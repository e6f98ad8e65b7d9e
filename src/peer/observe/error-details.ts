/** The parts of an error that logs and traces may show. */
import { outgoingPayloads, redactPayload, withoutPasswords } from "../api/messages/redaction.ts";

const messageCharactersMax = 1_000;

/** The frames of an error's stack. Its message is left out, even lines of it that look like frames. */
export function framesOf(error: unknown): string[] {
  const { stack, message } = Object(error) as Partial<Error>;
  return typeof stack === "string" ? (stack.replace(`: ${message}`, "").match(/(?<=^ +)at .*/gm) ?? []) : [];
}

/** An error's stack with another message; undefined if it has no stack. */
export function stackWith(error: unknown, message: string): string | undefined {
  const { name, stack } = Object(error) as Partial<Error>;
  return typeof stack === "string" ? [`${name}: ${message}`, ...framesOf(error)].join("\n    ") : undefined;
}

/** Shortens an error message, and redacts the payload of `subject`, which is the message or call that failed. */
export function redactedMessage(message: string, subject: object): string {
  const payload = "payload" in subject ? (subject.payload as Uint8Array) : outgoingPayloads.get(subject);
  return redactPayload(withoutPasswords(message).slice(0, messageCharactersMax), payload ?? "");
}
