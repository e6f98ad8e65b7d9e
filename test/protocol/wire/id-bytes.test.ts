import { expect, test } from "vitest";
import { parsePeerId } from "../../../src/protocol/core/model/identity.ts";
import { bytesOfId } from "../../../src/protocol/wire/native/id-bytes.ts";

const bytesOf = (hex: string): Uint8Array => bytesOfId(parsePeerId(hex.repeat(16))!);

function keepWriting(): void {
  for (let writes = 0; writes < 5_000; writes++) bytesOf("1b");
}

test("an id that is no longer written leaves the cache after a deployment, long before the cache is full", () => {
  // Other tests share the cache. After these writes, the next new id clears it.
  keepWriting();
  const replaced = bytesOf("0a");
  keepWriting();
  expect(bytesOf("0a")).toBe(replaced);
  const successor = bytesOf("f9");
  expect(bytesOf("0a")).not.toBe(replaced);
  expect(bytesOf("f9")).toBe(successor);
  expect([bytesOf("0a"), successor]).toEqual([0x0a, 0xf9].map((byte) => new Uint8Array(16).fill(byte)));
});
