/** The frame that carries most messages. It is written by hand, because a table of fields delays each delivery. */
import type { Straight } from "../../core/message.js";
import { readBatch } from "./batch.js";
import { choice, type Field, growingMax, u32 } from "./fields.js";

const flag = choice(false, true);

/** The body of a `straight`. As with all frames, `FrameWriter` adds the batch. */
export const straight: Field<Straight> = {
  write(to, message) {
    to.varint(message.number);
    to.varint(message.heard);
    to.varint(message.ageMs);
    u32.write(to, message.audience);
    to.u8(message.isRetained ? 1 : 0);
    to.u8(message.wantsReceipt ? 1 : 0);
  },
  read: (from) => ({
    type: "straight",
    number: from.varint(),
    heard: from.varint(),
    ageMs: Math.min(from.varint(), growingMax),
    audience: u32.read(from),
    isRetained: flag.read(from),
    wantsReceipt: flag.read(from),
    batch: readBatch(from),
  }),
};
