/** Damage in a file of an earlier release costs only the jobs near it, and is noticed. */
import { readFileSync } from "node:fs";
import { crc32 } from "node:zlib";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Contents } from "../../../src/durable/migration/contents.ts";
import { QueueFile } from "../../../src/durable/migration/queue-file.ts";
import { decodeRecords } from "../../../src/durable/migration/records.ts";
import { sourceOf } from "../../../src/durable/storage/files.ts";
import { mutatedBytes } from "../../support/mutations.ts";
import { releasedFiles } from "../../support/released-files.ts";

const marker = Buffer.from("8badf00d5ca1ab1e", "hex");
const otherMarker = Buffer.from("0123456789abcdef", "hex");

/** The file of a paused queue with 1,500 jobs, whose process has crashed. */
const backlog = (how: string) => readFileSync(new URL(`backlogs/${how}.queue`, import.meta.url));

function blockOf(body: Uint8Array, mark = marker): Buffer {
  const block = Buffer.concat([mark, Buffer.alloc(8), body]);
  block.writeUInt32BE(body.length, 12);
  block.writeUInt32BE(crc32(block.subarray(12)), 8);
  return block;
}

const varint = (value: number): number[] => (value < 128 ? [value] : [128 + (value % 128), ...varint(value >> 7)]);

/** A block with one job of the producer "p", which has no options. */
function jobBlock(seq: number, payload: string, mark = marker): Buffer {
  const fields = [0, 1, 0x70, 1, ...varint(seq), 2, 0, 0, 0, 0, ...varint(payload.length)];
  return blockOf(Buffer.concat([Buffer.from(fields), Buffer.from(payload, "latin1")]), mark);
}

const jobBlocks = (count: number, mark = marker) =>
  Array.from({ length: count }, (_, index) => jobBlock(index + 1, `<${index}>`, mark));

function fileOf(...blocks: Buffer[]): Buffer {
  const head = ["mail", "\0\u0004shop", ""].map((text) => blockOf(Buffer.from(text)));
  return Buffer.concat([Buffer.from("hearsayq\u0003\u00fc", "latin1"), ...head, ...blocks]);
}

function read(bytes: Buffer) {
  const file = new QueueFile(sourceOf(bytes));
  const pages = file.pages();
  const records = [];
  let page = pages.next();
  for (; !page.done; page = pages.next()) records.push(...decodeRecords(page.value, file.identity.format));
  const payloads = records.flatMap((record) => (record.type === "job" ? record.payload : []));
  return { identity: file.identity, records, payloads, condition: page.value };
}

const contentsOf = (bytes: Buffer, name: string) => {
  const reading = Contents.read(sourceOf(bytes), name);
  let step = reading.next();
  while (!step.done) step = reading.next();
  return step.value;
};

test.each(["bursts", "bulk", "snapshot"])("damage anywhere in a backlog (%s) costs only jobs near it", async (how) => {
  const content = backlog(how);
  const whole = read(content);
  expect(whole.payloads).toHaveLength(1_500);
  const offsets = whole.payloads.map((payload) => content.indexOf(payload));
  const last = content.length - 1;
  const offset = fc.oneof(fc.nat(last), fc.nat(last), fc.nat(100), fc.integer({ min: last - 5_000, max: last }));
  const filling = fc.oneof(fc.constantFrom(0, 0xff), fc.uint8Array({ minLength: 61, maxLength: 61 }));
  await fc.assert(
    fc.property(offset, fc.constantFrom(1, 512, 4_096), filling, fc.nat(7), (at, length, fill, bit) => {
      const damaged = Buffer.from(content);
      const start = at - (at % length);
      if (length === 1) damaged[at]! ^= 1 << bit;
      else damaged.fill(fill, start, Math.min(content.length, start + length));
      const found = read(damaged);
      const kept = new Set(found.payloads);
      const lost = offsets.filter((_, index) => !kept.has(whole.payloads[index]));
      const untouched = lost.filter((one) => one < start || one >= start + length);
      expect(kept.size + lost.length).toBe(1_500);
      expect(untouched.length).toBeLessThanOrEqual(2 * 64);
      expect(untouched.filter((one) => one < start - 8_192 || one > start + length + 8_192)).toEqual([]);
      if (lost.length > 0) expect(found.condition).toBe("damaged");
      expect(found.identity).toEqual(whole.identity);
    }),
  );
});

test("a bulk whose write was cut short, or ends in zeros, is discarded whole", () => {
  const file = backlog("bulk");
  for (let kept = file.indexOf("<job 0>"); kept < file.indexOf("<job 1499>"); kept += 997) {
    expect(read(file.subarray(0, kept))).toMatchObject({ condition: "torn", payloads: [] });
    expect(read(Buffer.from(file).fill(0, kept))).toMatchObject({ condition: "damaged", payloads: [] });
  }
});

test("a truncation or a changed byte anywhere costs at most one block, and never goes unnoticed", () => {
  const blocks = jobBlocks(3);
  const file = fileOf(...blocks);
  for (let cut = 1; cut < blocks[2]!.length; cut++)
    expect(read(file.subarray(0, -cut))).toMatchObject({ condition: "torn", payloads: ["<0>", "<1>"] });
  for (let at = 0; at < file.length; at++) {
    const changed = Buffer.from(file);
    changed[at]! ^= 0x42;
    const { payloads, condition, identity } = read(changed);
    expect(payloads.length).toBeGreaterThanOrEqual(condition === "intact" ? 3 : 2);
    expect(identity.name ?? "mail").toBe("mail");
  }
  expect(read(Buffer.alloc(10_000))).toMatchObject({ condition: "damaged", payloads: [] });
});

test("a damaged length in the last block is not mistaken for an incomplete write", () => {
  const block = jobBlock(1, "job");
  block[13]! ^= 1;
  expect(read(fileOf(block)).condition).toBe("damaged");
});

test.each([
  ["intact", 0, ["real", "real"]],
  ["torn too", 3, []],
])("blocks in a payload don't count if the file's start is destroyed, and its end is %s", (_, cut, payloads) => {
  const inner = Buffer.concat(jobBlocks(50, otherMarker)).toString("latin1");
  const file = fileOf(jobBlock(1, " ".repeat(600) + inner), jobBlock(2, "real"), jobBlock(3, "real")).fill(0, 0, 512);
  expect(read(file.subarray(0, file.length - cut))).toMatchObject({ condition: "damaged", payloads });
});

test("a file with a destroyed start and a torn last write keeps the jobs in between", () => {
  const file = fileOf(...jobBlocks(100)).fill(0, 0, 512);
  expect(read(file.subarray(0, -3)).payloads.length).toBeGreaterThan(80);
});

test.each([
  ["inserted into", [1, 0, 0]],
  ["removed from", [1, 1]],
  ["inserted after", [10, 0, 0]],
])("a file with a byte %s its preamble is damaged, and keeps its jobs", (_how, edit) => {
  const bytes = Buffer.from([...fileOf(...jobBlocks(2))].toSpliced(...edit));
  expect(read(bytes)).toMatchObject({ condition: "damaged", payloads: ["<0>", "<1>"] });
});

test("without its first sector, a file still keeps its pause, and is still refused for another queue", () => {
  const file = backlog("snapshot").fill(0, 0, 4_096);
  expect(() => contentsOf(file, "other")).toThrow('it holds "mail"');
  const contents = contentsOf(file, "mail");
  expect(contents).toMatchObject({ condition: "damaged", pause: { isPaused: true } });
  expect(contents.jobs().toArray().length).toBeGreaterThan(1_250);
});

test("a file of a later format is refused", () => {
  const file = fileOf(...jobBlocks(1));
  file.set([4, 0xfb], 8);
  expect(() => contentsOf(file, "mail")).toThrow("format 4");
});

test("a damaged file of any release gives only records that were written, and is not called intact with a hole", async () => {
  const files = fc
    .constantFrom(...releasedFiles(/\.queue$/))
    .chain((whole) => fc.tuple(fc.constant(whole), mutatedBytes(fc.constant(whole))));
  await fc.assert(
    fc.property(files, ([whole, damaged]) => {
      const [written, found] = [read(whole), read(Buffer.from(damaged))];
      // Damage to the format's number can make the file that of another release, whose records mean something else.
      fc.pre(found.identity.format === written.identity.format);
      const texts = new Set(written.records.map((one) => JSON.stringify(one)));
      expect(found.records.filter((one) => !texts.has(JSON.stringify(one)))).toEqual([]);
      // A file that was cut between two blocks looks like an earlier state of itself.
      if (found.condition === "intact") expect(found.records).toEqual(written.records.slice(0, found.records.length));
    }),
  );
});
