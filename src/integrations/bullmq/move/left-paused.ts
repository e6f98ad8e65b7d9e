/** A move that fails in the middle of a step leaves a queue paused. Its workers then stand still, so the error says so. */
import { pauseField, type Side } from "./side.ts";

/** The source may be what has failed, and a Redis client can keep reconnecting for ever. */
const checkTimeoutMs = 1_000;

/**
 * Adds to an error's message which queues stay paused. The error itself is kept, because callers test its class and
 * its code. One that can't be changed is followed by a warning.
 */
export async function noteLeftPauses(error: unknown, source: Side, target: Side): Promise<void> {
  const isSourcePaused = await isPausedByMove(source);
  const notes = [
    ...((isSourcePaused ?? source.mayBePaused) ? [noteOf("source", source, isSourcePaused === true)] : []),
    ...(target.mayBePaused ? [noteOf("target", target, false)] : []),
  ];
  if (notes.length === 0) return;
  const note = `${notes.join(". ")}. Call moveQueue again, which finishes the open step and ends the pause`;
  if (!(error instanceof Error && append(error, note))) process.emitWarning(note, "HearsayWarning");
}

function noteOf(role: string, { queue }: Side, isCertain: boolean): string {
  const state = isCertain ? "stays paused" : "may stay paused";
  return `The ${role} queue ${JSON.stringify(queue.name)} ${state}, so that its workers start no jobs`;
}

/** An earlier call may have left the pause. @returns undefined if the queue does not answer */
function isPausedByMove(side: Side): Promise<boolean | undefined> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => resolve(undefined), checkTimeoutMs);
    void side
      .hasAny([pauseField])
      .then(resolve, () => resolve(undefined))
      .finally(() => clearTimeout(timer));
  });
}

/** Node.js prints an uncaught error's stack, which has its own copy of the message. @returns whether it has worked */
function append(error: Error, note: string): boolean {
  const { message, stack } = error;
  if (message.endsWith(note)) return true;
  const longer = `${message.replace(/\.$/, "")}. ${note}`;
  if (!Reflect.set(error, "message", longer)) return false;
  if (message !== "")
    Reflect.set(
      error,
      "stack",
      stack?.replace(message, () => longer),
    );
  return true;
}
