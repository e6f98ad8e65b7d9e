import { expect, test } from "vitest";
import { MessageBuffer } from "../../../../src/peer/api/subscribe/message-buffer.ts";

const messageOf = (bytes) => ({ payload: new Uint8Array(bytes) });

test.each(["error", "drop-oldest", "drop-newest"])(
  "with %s, a message that waits for other handlers fits behind an oversized one, and an ordinary message does not",
  (overflow) => {
    const buffer = new MessageBuffer({ bufferMax: 10, bufferMaxBytes: 100, overflow }, [], undefined, 0);
    expect(buffer.add(messageOf(1_000), 0)).toBe(0);
    buffer.exempt(messageOf(70), true);
    expect(buffer.add(messageOf(70), 1)).toBe(0);
    expect(buffer.add(messageOf(1), 2)).toBe(1);
  },
);
