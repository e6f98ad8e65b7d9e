/** Reading exports of queues, as they were written and as people save them. */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { isJob } from "../../../src/durable/queue/model/export-items.ts";
import { itemLines } from "../../../src/operate/cli/commands/queue/export-format.ts";
import { ExportReader } from "../../../src/operate/cli/commands/queue/export-reader.ts";

const stored = readFileSync("test/operate/cli/queue-export-1.jsonl", "utf8");
const jobLines = stored.split(/(?<=\n)/).slice(1, -1);

async function read(content: string | Buffer, allowIncomplete = false) {
  const reader = new ExportReader({ source: "backup", jobMaxBytes: 1_000, allowIncomplete });
  const jobs = [];
  for await (const job of reader.read(Array.from(Buffer.from(content), (byte) => Uint8Array.of(byte)))) jobs.push(job);
  return jobs;
}

test("an export of version 1 is read with every field of its jobs", async () => {
  const jobs = await read(stored);
  expect(jobs.filter(isJob).map(({ record }) => Buffer.from(record.payload, "latin1"))).toEqual(
    ["\ufeffZoë 😀\r\n\0", Buffer.of(255, 0, 128), "", '{"to":"ann"}', "\ufffd", "old"].map((one) => Buffer.from(one)),
  );
  expect(jobs).toMatchObject([
    { record: { producer: "3f9c2a-lp0a1b-1", seq: 1, dueAt: 1_700_000_000_000 }, state: undefined },
    { record: { priority: -5, dedupeKey: "clé", dueAt: 4_700_000_000_000 }, state: undefined },
    { state: { phase: "waiting", attempts: 4, crashes: 1, at: 1_700_000_060_000 } },
    { state: { phase: "failed", attempts: 20, detail: "ECONNREFUSED smtp.example.org" } },
    { state: { phase: "running", attempts: 2 } },
    { record: { settings: '{"maxCrashes":2}' }, state: { phase: "doubtful", detail: "" } },
  ]);
  expect(jobs.map(itemLines)).toEqual(jobLines);
});

const unescaped = stored.replace(/^.+$/gm, (line) => JSON.stringify(JSON.parse(line)));

test.each<[string, string | Buffer]>([
  ["a byte order mark and CRLF", `\ufeff${stored.replaceAll("\n", "\r\n")}`],
  ["blank lines", `\n${stored.replaceAll("\n", "\n \t\n")}`],
  ["no last line end", stored.trimEnd()],
  ["unescaped UTF-8", unescaped],
  ["UTF-16", Buffer.from(`\ufeff${unescaped}`, "utf16le")],
  ["big-endian UTF-16", Buffer.from(`\ufeff${unescaped}`, "utf16le").swap16()],
])("an export that was saved with %s has the same jobs", async (_name, content) => {
  expect((await read(content)).map(itemLines)).toEqual(jobLines);
});

test("an export in UTF-16 without a byte order mark is refused as such", async () => {
  await expect(read(Buffer.from(unescaped, "utf16le"))).rejects.toThrow(/^cannot read .* without a byte order mark/);
});

test("an export that is cut off at any byte is rejected", async () => {
  for (let length = 0; length < stored.length - 1; length++) {
    const reader = new ExportReader({ source: "backup", jobMaxBytes: 1_000, allowIncomplete: false });
    const readAll = async () => {
      for await (const _ of reader.read([Buffer.from(stored.slice(0, length))]));
    };
    await expect(readAll()).rejects.toThrow(/cut off|is empty/);
  }
});

test("an escaped U+FFFD in an error is not damage", async () => {
  const jobs = await read(stored.replace("ECONNREFUSED", "\\ufffd"));
  expect(jobs[3]).toMatchObject({ state: { detail: "\ufffd smtp.example.org" } });
});

test("missing jobs or a missing last line are accepted only with allowIncomplete", async () => {
  const edited = stored.replace(jobLines[1]!, "");
  await expect(read(edited)).rejects.toThrow("line 7: the export had 6 jobs, but this copy has 5");
  expect(await read(edited, true)).toHaveLength(5);
  expect(await read(stored.slice(0, stored.indexOf('{"end"')), true)).toHaveLength(6);
});

test.each<[string, string | Buffer]>([
  ["line 1: the export has version 3", stored.replace('"version":1', '"version":3')],
  ["line 1: it is not the header", jobLines.join("")],
  ["line 2: text has damaged characters", Buffer.from(stored.replace("\\u00eb", "ë"), "latin1")],
  ['line 2: a job has no field "dueat"', stored.replace("dueAt", "dueat")],
  ["line 2: dueAt must be an integer", stored.replace('"dueAt":1700000000000', '"dueAt":"2023-11-14"')],
  ["line 2: id must be", stored.replace("-1.1", "")],
  ["line 2: the job has 1010 bytes", stored.replace("Zo", "x".repeat(997))],
  ["line 3: it has damaged characters", Buffer.from(stored.replace("\\u00e9", "é"), "latin1")],
  ["line 3: it has damaged characters", Buffer.from(stored.replace('"tenant":"a"', '"tenant":"ä"'), "latin1")],
  ["line 3: base64 is not valid", stored.replace("/wCA", "/w CA")],
  ["line 3: priority must be", stored.replace("-5", "0.5")],
  ['line 3: options has no field "delayMs"', stored.replace("timeoutMs", "delayMs")],
  ["line 7: state must be one of", `\n\n${stored.replace('"failed"', '"done"')}`],
  ["line 9: it follows the last line", stored + stored],
])("the error names the bad line: %s", async (message, content) => {
  await expect(read(content)).rejects.toThrow(`backup, ${message}`);
});

const second = readFileSync("test/operate/cli/queue-export-2.jsonl", "utf8");

test("an export of version 2 is read with all its entries and attributes", async () => {
  expect((await read(second)).map(itemLines).join("")).toBe(
    second
      .split(/(?<=\n)/)
      .slice(1, -1)
      .join(""),
  );
});

test("the attributes of a deleted job are skipped only with allowIncomplete", async () => {
  const edited = second.replace(/.*"key":"bounce".*\n/, "");
  await expect(read(edited)).rejects.toThrow("line 19: an attribute must follow its job");
  expect((await read(edited, true)).at(-1)).toMatchObject({ record: { seq: 3 }, attributes: [] });
});

test.each<[string, string | RegExp, string]>([
  ["entry must be one of", '"entry":"label"', '"entry":"constructor"'],
  ["expiresAt must be", /"expiresAt":\d+,/, ""],
  ["id must be the ID", '-1.1","name"', '","name"'],
  ["a list of integers", "[2,0]", "2"],
  ["not a valid cron expression", "0 3 * * *", "0 33 * * *"],
  ["there is no time zone", "Berlin", "Bonn"],
  ["everyMs must be", /"cron".*?Berlin"/, '"everyMs":0'],
  ["names this schedule", '"name":"nightly"', '"name":"daily"'],
  ["an incomplete option", '"settings":"{', '"settings":"{\\"backoff\\":{},'],
  ["run must be the ID", '"seq":4', '"seq":0'],
  ["the same run.producer", /.*"entry":"schedule".*\n/, "$&$&"],
  ["name must be one of", "concurrency", "speed"],
  ["keepCompleted.count must be", '"count":100', '"count":-1'],
  ["must have a value", '{"count":100}', "null"],
  ["perMs must be", '"perMs":1000', '"perMs":0.5'],
  ["key must be", '"key":"welcome"', '"key":7'],
  ["attribute must be one of", '"progress"', '"payload"'],
  ["progress must contain JSON", '"value":"100"', '"value":"half"'],
  ["value must have at most", "to Zo", "x".repeat(1_000)],
  ["a parked job must", '"dedupeKey":"sync",', ""],
  ["placement must be", '"kept"', '"middle"'],
  ["claims must be", '"claims":1', '"claims":-1'],
  ["adapter must be", '"adapter":{}', '"adapter":null'],
  ["had 6 attributes, but this copy has 5", /.*"trace".*\n/, ""],
  ["had 9 entry lines, but this copy has 8", /.*"concurrency".*\n/, ""],
])("the error explains a bad line of version 2: %s", async (message, good, bad) => {
  await expect(read(second.replace(good, bad))).rejects.toThrow(message);
});

describe("the limits of a line", () => {
  const jobMaxBytes = 1_040_384;
  const nested = (depth: number) => "[".repeat(depth) + "]".repeat(depth);
  const list = (item: string, count: number) => `[${Array(count).fill(item)}]`;
  const job = (option: string, text = "") =>
    `{"id":"a-b-1.1","state":"waiting","addedAt":1,"dueAt":1,"priority":0,"attempts":0,"crashes":0,"options":{"adapter":{"a":${option}}},"text":"${text}"}`;
  const schedule = (settings: string) =>
    `{"entry":"schedule","name":"s","value":{"nextAt":1,"run":{"producer":"a-b-1","seq":1,"addedAt":1,"dueAt":1},"template":{"priority":0,"base64":"","settings":"${settings}"}}}`;

  async function readLine(line: string): Promise<string[]> {
    const reader = new ExportReader({ source: "backup", jobMaxBytes, allowIncomplete: true });
    const lines = [];
    for await (const item of reader.read([Buffer.from(`${stored.split("\n")[0]}\n${line}`)]))
      lines.push(itemLines(item).trim());
    return lines;
  }

  test.each([
    ["the most values that fit", job(list("0", jobMaxBytes / 2 - 20))],
    ["deep options", job(nested(2_000))],
    ["a payload of brackets", job("0", nested(jobMaxBytes / 2 - 20))],
  ])("admit a job with %s", async (_name, line) => {
    expect((await readLine(line))[0] === line).toBe(true);
  });

  test.each([
    ["it is nested more than 10000 levels deep", job(nested(3_000_000))],
    ["it has more than 552960 values", job(list("{}", 2_000_000))],
    ["it has an object with more than 221184 fields", job(`{${Array(300_000).fill('"":0')}}`)],
    ["settings is nested more than 10000 levels deep", schedule(nested(500_000))],
    ["settings must have at most 1040384 bytes", schedule(list("[]", 2_000_000))],
  ])("refuse it before parsing: %s", async (reason, line) => {
    await expect(readLine(line)).rejects.toThrow(`backup, line 2: ${reason}`);
  });
});
