// The receiving half of a member, for one turn.
import { now } from "./clock.mjs";
import { idOf, isTimed } from "./messages.mjs";

const progressReportsPerWindow = 4;

/** Counts and times deliveries. It ignores the member's own messages, and late ones from earlier turns. */
export class Receiver {
  /** See `ReceiverReport` in `measured.ts`. */
  report = { delivered: 0, repeated: 0, arrivedAt: [] };
  #plan;
  #onProgress;
  /** For each publisher: how many messages have arrived without a gap, and the ones after a gap. */
  #streams;

  constructor(plan, onProgress) {
    this.#plan = plan;
    this.#onProgress = onProgress;
    this.#streams = plan.roles.map(() => ({ contiguous: 0, ahead: new Set() }));
  }

  onMessage(payload) {
    const { roles, place, firstSequences } = this.#plan;
    const id = idOf(payload);
    const publisher = id % roles.length;
    const sequence = (id - publisher) / roles.length;
    const index = sequence - firstSequences[publisher];
    if (publisher === place || index < 0) return;
    const role = roles[publisher];
    const stream = this.#streams[publisher];
    if (payload.length < role.bytes) throw new Error("a payload was truncated");
    if (index < stream.contiguous || stream.ahead.has(index)) {
      this.report.repeated++;
      return;
    }
    if (isTimed(role, sequence)) this.report.arrivedAt.push([id, now()]);
    this.report.delivered++;
    if (index === stream.contiguous) stream.contiguous++;
    else stream.ahead.add(index);
    while (stream.ahead.delete(stream.contiguous)) stream.contiguous++;
    const count = stream.contiguous + stream.ahead.size;
    if (role.pace === "full" && count % Math.ceil(role.window / progressReportsPerWindow) === 0) {
      this.#onProgress({ publisher, count, readers: role.readers.length });
    }
  }
}
