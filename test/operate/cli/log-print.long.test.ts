import { once } from "node:events";
import { PassThrough } from "node:stream";
import { afterEach, expect, test, vi } from "vitest";
import { printedLog } from "../../../src/operate/cli/terminal/log-print.ts";
import { Output, type OutputOptions } from "../../../src/operate/cli/terminal/output.ts";

afterEach(() => void vi.restoreAllMocks());

/** What a seed prints when a peer registers, renews its registration, and causes a warning. */
function printed(options: OutputOptions): readonly string[] {
  const all: string[] = [];
  const keep = (piece: string | Uint8Array) => all.push(String(piece).trimEnd()) > 0;
  vi.spyOn(process.stdout, "write").mockImplementation(keep);
  vi.spyOn(process.stderr, "write").mockImplementation(keep);
  const output = new Output({ color: false, ...options });
  const log = printedLog(output, ({ type: _type, ...fields }) => fields, "stdout");
  output.event("listening");
  log.onEvent({ type: "registered" }, "info");
  log.onLine("Received Connection");
  log.onEvent({ type: "renewed" }, "debug");
  log.onWarning("nonsense");
  vi.restoreAllMocks();
  return options.json === true ? all.map((line) => /"event":"([^"]+)"/.exec(line)?.[1] ?? line) : all;
}

test("--log-level decides how much of the log is printed, as lines or as JSON", () => {
  const warning = "warning: nonsense";
  expect(printed({})).toEqual(["Received Connection", warning]);
  expect(printed({ logLevel: "debug" })).toEqual(["Received Connection", "renewed {}", warning]);
  expect(printed({ logLevel: "warning" })).toEqual([warning]);
  expect(printed({ logLevel: "error" })).toEqual([]);
  expect(printed({ json: true })).toEqual(["listening", "registered", "renewed", warning, "warning"]);
  expect(printed({ json: true, logLevel: "info" })).toEqual(["listening", "registered", warning, "warning"]);
  expect(printed({ json: true, logLevel: "error" })).toEqual(["listening"]);
});

test.each([
  ["stdout", false, /^\((\d+) lines are missing here\)$/],
  ["stderr", false, /^\((\d+) lines are missing here\)$/],
  ["stdout", true, /"event":"log-dropped","count":(\d+)/],
] as const)("an unread log on %s is bounded, and counts the dropped lines (JSON: %s)", async (name, json, note) => {
  const pipe = new PassThrough();
  vi.spyOn(process, name, "get").mockReturnValue(pipe as never);
  const output = new Output({ json });
  const log = printedLog<{ type: string }>(output, () => ({ text: "x".repeat(10_000) }), name);
  for (let count = 0; count < 1_000; count++) {
    log.onEvent({ type: "registered" }, "info");
    log.onLine("x".repeat(10_000));
  }
  expect(pipe.writableLength).toBeLessThan(4_300_000);
  const [drained, read] = [once(pipe, "drain"), pipe.toArray()];
  await drained;
  pipe.end();
  const lines = (await read).join("").trimEnd().split("\n");
  expect(lines.length - 1 + Number(note.exec(lines.at(-1)!)?.[1])).toBe(1_000);
});
