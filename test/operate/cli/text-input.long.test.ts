import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { readScenario } from "../../../src/operate/cli/commands/sim/scenario-file.ts";
import { readTrace } from "../../../src/operate/cli/commands/sim/trace-file.ts";
import { type InputLine, LineSplitter, tooLong } from "../../../src/operate/cli/terminal/line-splitter.ts";
import { tempFolder } from "../../support/cleanup.ts";

const windows = (text: string) => `\ufeff${text.replaceAll("\n", "\r\n")}`;
const forms: Readonly<Record<string, (text: string) => Buffer>> = {
  "UTF-8": (text) => Buffer.from(text),
  "UTF-8 with a BOM and CRLF": (text) => Buffer.from(windows(text)),
  "UTF-16 of PowerShell": (text) => Buffer.from(windows(text), "utf16le"),
  "UTF-16, big-endian": (text) => Buffer.from(windows(text), "utf16le").swap16(),
};
/** In UTF-16 of either byte order, the adjacent halves of two of these characters look like a line end. */
const name = "\u0100\u0a05\u0100 😀";

function saved(bytes: Buffer): string {
  const path = join(tempFolder(), "file");
  writeFileSync(path, bytes);
  return path;
}

function split(bytes: Buffer, pieceBytes: number, maxBytes: number): InputLine[] {
  const splitter = new LineSplitter(maxBytes);
  const lines: InputLine[] = [];
  for (let at = 0; at < bytes.length; at += pieceBytes)
    lines.push(...splitter.push(bytes.subarray(at, at + pieceBytes)));
  return [...lines, ...splitter.end()];
}

describe.each(Object.entries(forms))("in %s", (_form, encode) => {
  test("a scenario is read", () => {
    const path = saved(encode(JSON.stringify({ name, peers: 7 }, undefined, 2)));
    expect(readScenario(path)).toMatchObject({ name, peers: 7 });
  });

  test("a trace is read, from its start and from any line", () => {
    const lines = [0, 1, 2].map((at) => ({ at, peer: 1, event: name }));
    const path = saved(encode(`${lines.map((line) => JSON.stringify(line)).join("\n")}\n\n`));
    const read = [...readTrace(path)];
    expect(read.map(({ line }) => line)).toEqual(lines);
    expect([...readTrace(path, read[1]!.place)]).toEqual(read.slice(1));
  });

  test("standard input has the same lines in chunks of any size, and a line that is too long affects no other", () => {
    const bytes = encode(`${name}\n\n${"é".repeat(11)}\n${"é".repeat(10)}\nlast`);
    for (const pieceBytes of [1, 2, 3, 7, 1_000]) {
      expect(split(bytes, pieceBytes, 20)).toEqual([name, "", tooLong, "é".repeat(10), "last"]);
    }
  });
});

test("UTF-16 without a byte order mark is refused as such", () => {
  const bytes = Buffer.from('{"at":0,"peer":1,"event":"x"}\n', "utf16le");
  const message = "UTF-16 without a byte order mark";
  expect(() => readScenario(saved(bytes))).toThrow(message);
  expect(() => [...readTrace(saved(bytes))]).toThrow(message);
  expect(() => split(bytes, 1, 100)).toThrow(message);
});

test("a line does not wait for further input", () => {
  expect(new LineSplitter(5).push(Buffer.from("\n"))).toEqual([""]);
  expect(new LineSplitter(5).push(Buffer.from("a\r"))).toEqual(["a"]);
  expect(new LineSplitter(5).push(Buffer.from("sixsix"))).toEqual([tooLong]);
});

const nested = "[".repeat(100_000) + "]".repeat(100_000);

test.each([
  ["too large; the limit is 16777216 bytes", `{}${" ".repeat(16_777_215)}`],
  ["is nested more than 64 levels deep", `{"config":{"a":${nested}}}`],
  ["has more than 1000000 values", `{"steps":[${Array(1_000_000).fill("{}")}]}`],
  ["has an object with more than 1000 fields", `{${Array(1_001).fill('"peers":1')}}`],
])("a scenario is refused: %s", (reason, text) => {
  expect(() => readScenario(saved(Buffer.from(text)))).toThrow(reason);
});

test("a scenario may have 100,000 steps, which get their defaults", () => {
  const steps = Array(100_000).fill({ do: "restart", count: 1, atMs: 1 });
  const read = readScenario(saved(Buffer.from(JSON.stringify({ steps }, undefined, 2))));
  expect(read.steps).toHaveLength(100_000);
  expect(read.steps.at(-1)).toMatchObject({ identity: "same" });
});

test("a scenario's error names the first invalid item of a list", () => {
  const steps = [
    { do: "heal", atMs: 1 },
    { do: "crash", atMs: 1, who: { peers: [1, 0, 0] } },
  ];
  expect(() => readScenario(saved(Buffer.from(JSON.stringify({ steps }))))).toThrow(
    "at steps.1.who.peers.1: Too small",
  );
});

test("a trace's line that is too deep is refused with its number", () => {
  const path = saved(Buffer.from(`\n{"at":0,"peer":1,"event":"x","more":${nested}}`));
  expect(() => [...readTrace(path)]).toThrow("line 2, is not a line of a trace: it is nested more than 64 levels deep");
});
