import { readFileSync } from "node:fs";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { itemLines } from "../../../src/operate/cli/commands/queue/export-format.ts";
import { ExportReader } from "../../../src/operate/cli/commands/queue/export-reader.ts";
import { Failure } from "../../../src/operate/cli/failure.ts";
import { LineSplitter, tooLong } from "../../../src/operate/cli/terminal/line-splitter.ts";
import { chunkPlaces, chunksOf, engineErrors, mutatedBytes, mutatedJson } from "../../support/mutations.ts";
import { releasedFiles } from "../../support/released-files.ts";

const samples = [1, 2].map((version) => readFileSync(`test/operate/cli/queue-export-${version}.jsonl`));
samples.push(...releasedFiles(/(?:mail|orders|reports)\.jsonl$/));
const linesOf = (bytes: Buffer) => String(bytes).trim().split("\n");
const header = linesOf(samples[1]!)[0];

/** The lines that the items would be exported as, or the reason for the refusal. */
async function read(chunks: readonly Buffer[]): Promise<string[] | string> {
  const reader = new ExportReader({ source: "backup", jobMaxBytes: 10_000, allowIncomplete: true });
  const items = [];
  try {
    for await (const item of reader.read(chunks)) items.push(item);
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    expect(error.message).toMatch(/^backup(?:, line \d+: | is empty)/);
    expect(error.message).not.toMatch(engineErrors);
    return error.message;
  }
  return items.map(itemLines);
}

test("an edited export is refused at a line, or what it holds can be exported and read again", async () => {
  const edited = mutatedJson(samples.map((bytes) => linesOf(bytes).map((line) => JSON.parse(line))));
  await fc.assert(
    fc.property(edited, async (lines) => {
      const found = await read([Buffer.from(lines.map((line) => JSON.stringify(line)).join("\n"))]);
      if (Array.isArray(found)) expect(await read([Buffer.from(`${header}\n${found.join("")}`)])).toEqual(found);
    }),
  );
});

test("a damaged export gives the same items or the same refusal, in any chunks", async () => {
  await fc.assert(
    fc.property(mutatedBytes(fc.constantFrom(...samples)), chunkPlaces, async (bytes, places) => {
      expect(await read(chunksOf(bytes, places))).toEqual(await read([bytes]));
    }),
  );
});

test("text in each encoding is split into its lines in any chunks, and long lines are reported", async () => {
  const line = fc.string({ unit: "grapheme", maxLength: 40 }).filter((text) => !/[\r\n]/.test(text));
  const encodings = [
    (text: string) => Buffer.from(text),
    (text: string) => Buffer.from(text, "utf16le"),
    (text: string) => Buffer.from(text, "utf16le").swap16(),
  ];
  const file = [fc.array(line, { maxLength: 20 }), fc.constantFrom("\n", "\r\n", "\r"), fc.constantFrom(...encodings)];
  await fc.assert(
    fc.property(...file, chunkPlaces, (lines, end, encode, places) => {
      const splitter = new LineSplitter(100);
      const chunks = chunksOf(encode(`\ufeff${lines.map((one) => one + end).join("")}`), places);
      expect([...chunks.flatMap((chunk) => splitter.push(chunk)), ...splitter.end()]).toEqual(
        lines.map((one) => (Buffer.byteLength(one) > 100 ? tooLong : one)),
      );
    }),
  );
});
