import { expect, test } from "vitest";
import { RecentTexts } from "../../../src/protocol/wire/native/texts.ts";
import { survivorsOf } from "../../support/memory.ts";

test("a cached string does not keep the Buffer that it was read from", async () => {
  const texts = new RecentTexts((bytes) => String.fromCharCode(...bytes));
  function readFile() {
    const file = Buffer.alloc(100_000, "a");
    texts.read(file, 0, 3);
    return new WeakRef(file.buffer);
  }
  expect(await survivorsOf([readFile()])).toBe(0);
  expect(texts.read(Buffer.from("aaa"), 0, 3)).toBe("aaa");
});
