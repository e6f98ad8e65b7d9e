import * as fc from "fast-check";
import { expect, test } from "vitest";
import { frameOf, headOf, newBody, readSnapshot, writerBytes } from "../../../src/peer/storage/snapshot-format.ts";
import { nativePreamble } from "../../../src/protocol/wire/native.ts";
import { mutatedBytes } from "../../support/mutations.ts";
import { idOf } from "../../support/numbered.ts";

const entry = fc.record({
  key: fc.string({ unit: "binary", minLength: 1, maxLength: 60 }),
  time: fc.maxSafeNat(),
  value: fc.option(fc.uint8Array({ maxLength: 1_000 }), { nil: undefined }),
});
const pages = fc
  .array(fc.array(entry, { maxLength: 12 }), { minLength: 1, maxLength: 5 })
  .map((all) =>
    all.map((page) => page.map((one) => ({ ...one, kind: "latest", map: "m", origin: idOf(1), epoch: 1 }))),
  );

function fileOf(written, version: 1 | 2): Buffer {
  const body = newBody(new Uint8Array(writerBytes));
  const frames = written.map((page) => frameOf(body, page));
  return Buffer.concat([version === 1 ? nativePreamble() : headOf("m", body, 1), ...frames]);
}

const summaryOf = (entries) =>
  new Map(Array.from(entries, ({ key, time, value }) => [key, [time, value && Buffer.from(value).toString("hex")]]));

test("a map file of either version gives the last entry of each key", async () => {
  await fc.assert(
    fc.property(pages, fc.constantFrom(1, 2), async (written, version) => {
      const { entries } = await readSnapshot(fileOf(written, version), "m");
      expect(summaryOf(entries)).toEqual(summaryOf(written.flat()));
    }),
  );
});

test("damage to a map file never throws, and with a checksum it never changes an entry", async () => {
  const files = fc
    .tuple(pages, fc.constantFrom(1, 2, 2))
    .chain(([written, version]) =>
      mutatedBytes(fc.constant(fileOf(written, version))).map((bytes) => ({ written, version, bytes })),
    );
  await fc.assert(
    fc.property(files, async ({ written, version, bytes }) => {
      const { type, entries } = await readSnapshot(bytes, "m");
      expect(["entries", "damaged", "foreign"]).toContain(type);
      if (type === "entries" && version === 2) expect(summaryOf(entries)).toEqual(summaryOf(written.flat()));
    }),
  );
});
