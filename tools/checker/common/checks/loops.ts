/** Checks of subscriptions with a small buffer. */
import { type History, isBefore, type LineOf } from "../history.ts";
import { type Loop, topicOf } from "../plan.ts";
import { type Violation, violation } from "./violation.ts";

/** A loop loses messages only if it is behind by its own fault, or if more arrive at once than its buffer holds. */
export function* noIdleDrop({ processes }: History): Iterable<Violation> {
  for (const { number, slot, drops, spawned } of processes) {
    // With `error`, the first loss causes all later ones.
    const drop = drops
      .slice(0, slot.loop?.overflow === "error" ? 1 : undefined)
      .find((one) => !hasCause(slot.loop!, one));
    if (drop === undefined) continue;
    const message = `the ${slot.loop!.overflow} loop of peer ${number} lost ${drop.count} messages, but was not behind`;
    yield violation("idle readers lose nothing", message, spawned, drop);
  }
}

function hasCause({ bufferMax }: Loop, { arrived, buffered, hasAwaited }: LineOf<"dropped">): boolean {
  // With a limit in bytes, any message may fill the buffer. The loop may have read one since the loss.
  const capacity = bufferMax ?? 1;
  return arrived > capacity || (hasAwaited && buffered + 1 >= capacity);
}

/** A surviving loop gets or counts each message, `drop-oldest` keeps the newest, and a loss ends the loop only with `error`. */
export function* dropsAreReported({ survivors, last }: History): Iterable<Violation> {
  for (const { number, slot, runs, drops, started, spawned, overflowed } of survivors) {
    if (slot.loop === undefined) continue;
    const { overflow } = slot.loop;
    const topic = slot.topic ?? slot.loop.kind;
    const wrong = (text: string): Violation =>
      violation("no silent loss", `the ${overflow} loop of peer ${number} ${text}`, drops.at(-1) ?? spawned, last);
    const dropped = drops.reduce((sum, { count }) => sum + count, 0);
    const mustFail = overflow === "error" && dropped > 0;
    if (mustFail !== (overflowed !== undefined))
      yield wrong(mustFail ? "has lost messages without an error" : "has failed");
    if (mustFail) continue;
    const read = new Set(runs.flatMap(({ began, call }) => (began.reader === "loop" ? call : [])));
    const offered = runs.flatMap(({ began, call }) =>
      began.reader === "subscriber" && (topic === undefined || topic === topicOf(call.plan)) ? call : [],
    );
    // The loop asks for no replay, so it may lack the messages from before its start.
    const missed = offered.filter((call) => isBefore(started, call.called) && !read.has(call));
    if (missed.length > dropped) yield wrong(`has missed ${missed.length} messages, but counted ${dropped}`);
    else if (overflow === "drop-oldest" && missed.includes(offered.at(-1)!))
      yield wrong("has dropped the newest message");
  }
}
