/** Damage costs only the jobs near it. */

import { readFileSync } from "node:fs";
import { crc32 } from "node:zlib";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { at, blockOf, bodyAt, headOf, networkBlockOf } from "../../../../src/durable/queue/file/format.ts";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { decodePage, encodePage } from "../../../../src/durable/queue/protocol/codec.ts";
import { addBulk, jobRecord, readContent } from "../support/file-content.ts";
import { addPeerOn, diskWith, numbers, queueWorld, TestDisk } from "../support/world.ts";

const marker = Buffer.from("8badf00d5ca1ab1e", "hex");
const otherMarker = Buffer.from("0123456789abcdef", "hex");
const fileOf = (network: string, ...blocks: Buffer[]) =>
  Buffer.concat([headOf("mail", marker), networkBlockOf(network, marker), blockOf([], marker), ...blocks]);
const jobsOf = (count: number) => numbers(count).map((one, seq) => jobRecord(seq, `<${one}>`));

/** The file of a paused queue whose process has crashed. */
async function written(how: "bursts" | "one bulk" | "a snapshot", count: number, bytes = 0) {
  const world = await queueWorld();
  const { network } = world;
  const disk = new TestDisk();
  const { peer, queue } = await world.replica({ copies: 1, disk });
  const payloads = numbers(count).map((one) => `<job ${one}>`.padEnd(bytes));
  await network.until(queue.pause());
  if (how === "bursts") for (let i = 0; i < count; i += 50) await world.add(payloads.slice(i, i + 50));
  else await network.until(addBulk(peer, payloads));
  network.crash(peer);
  if (how === "a snapshot") {
    disk.content = Buffer.concat([disk.content, Buffer.of(0)]);
    network.crash((await world.replica({ copies: 1, disk })).peer);
  }
  return { ...world, content: disk.content, payloads };
}

test.each([
  ["bursts", 1_500, 0],
  ["one bulk", 1_500, 0],
  ["one bulk", 700, 1_000],
  ["a snapshot", 1_500, 0],
  ["a snapshot", 300, 1_000],
] as const)("damage anywhere in %s of %i jobs is noticed, and costs only jobs near it", async (how, count, bytes) => {
  const { content, payloads } = await written(how, count, bytes);
  let position = 0;
  const offsets = payloads.map((payload) => {
    position = content.indexOf(payload, position);
    return position;
  });
  const last = content.length - 1;
  const offset = fc.oneof(fc.nat(last), fc.nat(last), fc.nat(100), fc.integer({ min: last - 5_000, max: last }));
  const filling = fc.oneof(fc.constantFrom(0, 0xff), fc.uint8Array({ minLength: 61, maxLength: 61 }));
  const whole = await readContent(content);
  await fc.assert(
    fc.property(offset, fc.constantFrom(1, 512, 4_096), filling, fc.nat(7), async (at, length, fill, bit) => {
      const damaged = Buffer.from(content);
      const start = at - (at % length);
      if (length === 1) damaged[at]! ^= 1 << bit;
      else damaged.fill(fill, start, Math.min(content.length, start + length));
      const found = await readContent(damaged);
      const kept = new Set(found.payloads);
      const lost = offsets.filter((_, index) => !kept.has(payloads[index]!));
      const untouched = lost.filter((one) => one < start || one >= start + length);
      expect(kept.size + lost.length).toBe(count);
      expect(untouched.length).toBeLessThanOrEqual(2 * 64);
      expect(untouched.filter((one) => one < start - 8_192 || one > start + length + 8_192)).toEqual([]);
      if (lost.length > 0) expect(found.condition).toBe("damaged");
      expect(found.head).toEqual({ ...whole.head, isIntact: found.head.isIntact });
    }),
  );
});

test("a bulk whose write was cut short, or ends in zeros, is discarded whole", async () => {
  const file = fileOf("shop", blockOf(jobsOf(1_000), marker));
  for (let kept = 100; kept < file.indexOf("<999>"); kept += 499) {
    expect(await readContent(file.subarray(0, kept))).toMatchObject({ condition: "torn", payloads: [] });
    expect(await readContent(Buffer.from(file).fill(0, kept))).toMatchObject({ condition: "damaged", payloads: [] });
  }
});

test("a reader that ignores section headers decodes a bulk as one block with the same records", () => {
  const jobs = jobsOf(1_000);
  expect(decodePage(bodyAt(blockOf(jobs, marker), 0)!)).toEqual(jobs);
});

test("a damaged length in the last block is not mistaken for an incomplete write", async () => {
  const block = blockOf(jobsOf(1), marker);
  block[at.length + 1]! ^= 1;
  expect((await readContent(fileOf("shop", block))).condition).toBe("damaged");
});

test("a job is lost together with its attributes, or not at all", async () => {
  const records = jobsOf(40).flatMap((job) => [
    job,
    {
      type: "attribute",
      producer: job.producer,
      seq: job.seq,
      name: "result",
      version: 1,
      value: "x".repeat(3_000),
    } as const,
  ]);
  const file = fileOf("shop", blockOf(records, marker));
  for (let start = 512; start < 100_000; start += 7_001) {
    const found = await readContent(Buffer.from(file).fill(0, start, start + 512));
    expect(found.records.filter(({ type }) => type === "attribute")).toHaveLength(found.payloads.length);
  }
});

test.each([
  ["intact", 0, ["real", "real"]],
  ["torn too", 3, []],
])("blocks in a payload don't count if the file's start is destroyed, and its end is %s", async (_, cut, payloads) => {
  const inner = Buffer.concat(jobsOf(50).map((job) => blockOf([job], otherMarker))).toString("latin1");
  const jobs = [jobRecord(1, " ".repeat(600) + inner), jobRecord(2, "real"), jobRecord(3, "real")];
  const file = fileOf("shop", ...jobs.map((job) => blockOf([job], marker))).fill(0, 0, 512);
  expect(await readContent(file.subarray(0, file.length - cut))).toMatchObject({ condition: "damaged", payloads });
});

test("a file with a destroyed start and a torn last write keeps the jobs in between", async () => {
  const file = fileOf("shop", ...jobsOf(100).map((job) => blockOf([job], marker))).fill(0, 0, 512);
  expect((await readContent(file.subarray(0, -3))).payloads.length).toBeGreaterThan(80);
});

test.each([
  ["inserted into", [1, 0, 0]],
  ["removed from", [1, 1]],
  ["inserted after", [10, 0, 0]],
])("a file with a byte %s its preamble is damaged, and keeps its jobs", async (_how, edit) => {
  const bytes = [...fileOf("shop", blockOf(jobsOf(2), marker))];
  bytes.splice(...edit);
  expect(await readContent(Buffer.from(bytes))).toMatchObject({ condition: "damaged", payloads: ["<0>", "<1>"] });
});

test.each([1, 2, 3])("a file of format %i is recognized without its preamble and first marker", async (format) => {
  const file = readFileSync(new URL(`format-${format}.queue`, import.meta.url));
  const { records } = await readContent(file);
  expect((await readContent(file.fill(0, 0, 24))).records).toEqual(records);
});

test("without its first sector, a file still keeps its pause, and is still refused by another queue", async () => {
  const { network, client, replica, content } = await written("a snapshot", 1_000);
  const disk = diskWith(content.fill(0, 0, 4_096));
  const other = addPeerOn(network, { other: diskWith(disk.content) });
  await expect(network.until(openQueue(other, "other"))).rejects.toThrow('holds the queue "mail"');
  network.crash(other);
  await replica({ copies: 1, disk });
  const status = await network.until(client.status());
  expect(status).toMatchObject({
    isPaused: true,
    replicas: [{ damagedFiles: [`${disk.volume.path}/mail.queue.damaged`] }],
  });
  expect(status.counts.waiting).toBeGreaterThan(750);
});

test("a replica reports a damaged file whose network is unknown, and the status shows a follower's damage", async () => {
  const { network, client, replica, events } = await queueWorld();
  await replica();
  await replica({ disk: diskWith(fileOf("shop", ...jobsOf(50).map((job) => blockOf([job], marker))).fill(0, 0, 512)) });
  expect(events[0]!.message).toContain("check that it belongs to this queue and this network");
  const { replicas } = await network.until(client.status());
  expect(replicas.map(({ damagedFiles }) => damagedFiles)).toEqual([undefined, ["disk-1/mail.queue.damaged"]]);
});

test("a large block of release 0.7 is read completely, and is split", async () => {
  const { network, replica, counts } = await queueWorld();
  const block = encodePage(
    jobsOf(600).map((job) => ({ ...job, payload: job.payload.padEnd(1_000) })),
    at.body,
  );
  block.set(marker);
  block.writeUInt32BE(block.length - at.body, at.length);
  block.writeUInt32BE(crc32(block.subarray(at.length)), at.checksum);
  const disk = diskWith(fileOf(network.peers[0]!.network, block));
  await replica({ copies: 1, disk });
  expect((await counts()).waiting).toBe(600);
  const { content } = disk;
  content[300_000]! ^= 1;
  expect((await readContent(content)).payloads.length).toBeGreaterThan(590);
});
