import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { decodeText, readTextFile, readTextFileSync } from "../../../../src/peer/net/platform/text-file.ts";
import { tempFolder } from "../../../support/cleanup.ts";

const text = "one\n\nGrüße 🙂\n";
const windows = text.replaceAll("\n", "\r\n");

test.each([
  ["UTF-8", Buffer.from(text)],
  ["a byte order mark and CRLF", Buffer.from(`\uFEFF${windows}`)],
  ["CR", Buffer.from(text.replaceAll("\n", "\r"))],
  ["the byte order marks of joined files", Buffer.from("\uFEFFone\n\n\uFEFFGrüße 🙂\n")],
  ["UTF-16 of PowerShell", Buffer.from(`\uFEFF${windows}`, "utf16le")],
  ["big-endian UTF-16", Buffer.from(`\uFEFF${windows}`, "utf16le").swap16()],
])("a text file with %s is read", (_name, bytes) => {
  const before = Buffer.from(bytes);
  expect(decodeText(bytes)).toBe(text);
  expect(bytes).toEqual(before);
});

test.each([
  ["little-endian", Buffer.from(text, "utf16le")],
  ["big-endian", Buffer.from(text, "utf16le").swap16()],
])("%s UTF-16 without a byte order mark is refused as such", async (_name, bytes) => {
  const path = join(tempFolder(), "text");
  writeFileSync(path, bytes);
  const message = "UTF-16 without a byte order mark: save it as UTF-8";
  await expect(readTextFile(path)).rejects.toThrow(message);
  expect(() => readTextFileSync(path, 100)).toThrow(message);
});

test("a file may reach its limit, but not pass it", async () => {
  const path = join(tempFolder(), "text");
  writeFileSync(path, "12345");
  expect(await readTextFile(path, 5)).toBe("12345");
  await expect(readTextFile(path, 4)).rejects.toMatchObject({ code: "EFBIG" });
});

test.each([65_533, 65_534, 65_535, 65_536])("a line end and marks after %d characters are normalized", (length) => {
  const line = "x".repeat(length);
  expect(decodeText(Buffer.from(`${line}\r\n\ufeff\ufeffy\r\ufeffz\ufeff`))).toBe(`${line}\ny\nz\ufeff`);
});
