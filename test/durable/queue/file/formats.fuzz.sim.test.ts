/** The records, messages and files of queues. `damage.long.test.ts` checks how many jobs a damaged file loses. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { blockOf, headOf, networkBlockOf } from "../../../../src/durable/queue/file/format.ts";
import { dedupeRoles, durationMaxMs, phases, placements } from "../../../../src/durable/queue/model/records.ts";
import { decodePage, encodePage } from "../../../../src/durable/queue/protocol/codec.ts";
import { decodeMessage, encodeMessage } from "../../../../src/durable/queue/protocol/messages.ts";
import { mutatedBytes } from "../../../support/mutations.ts";
import { releasedFiles } from "../../../support/released-files.ts";
import { readContent } from "../support/file-content.ts";

const count = fc.nat();
/** Sequence numbers have up to 15 digits, and versions and terms are times. */
const seq = fc.integer({ min: 1, max: 10 ** 15 - 1 });
const version = fc.nat(10 ** 13);
const time = fc.integer({ min: -1, max: 10 ** 13 });
const priority = fc.integer();
const name = fc.stringMatching(/^[\w-]{1,64}$/);
const text = fc.oneof(fc.string({ maxLength: 140 }), fc.string({ unit: "binary", maxLength: 200 }));
const filled = text.map((one) => `x${one}`);
const payload = fc.uint8Array({ maxLength: 500 }).map((bytes) => Buffer.from(bytes).toString("latin1"));

/** @param optional - the fields that some records of the type lack */
function recordOf(type: string, fields: object, optional: object = {}) {
  const requiredKeys = ["type", ...Object.keys(fields)];
  return fc.record({ type: fc.constant(type), ...fields, ...optional }, { requiredKeys, noNullPrototype: true });
}

const job = { producer: name, seq };
const attempt = { ...job, version, attempts: count };
const extension = fc.record({
  priority,
  placement: fc.constantFrom(...placements),
  dedupeRole: fc.constantFrom(...dedupeRoles),
  delayMs: fc.nat(durationMaxMs),
  claims: count,
  claimedAt: time,
  finishedAt: time,
  token: text,
  claimer: text,
  leaseMs: count,
  endedVersion: version,
  isStalled: fc.boolean(),
});
const span = fc.record({ term: version, leader: name, position: seq, confirmed: seq });
const state = { ...attempt, phase: fc.constantFrom(...phases), crashes: count, at: time, detail: text };

const record = fc.oneof(
  recordOf(
    "job",
    { ...job, addedAt: time, dueAt: fc.nat(durationMaxMs), priority, dedupeKey: text, settings: text, payload },
    { key: text },
  ).map((one) => ({ ...one, dueAt: one.addedAt + one.dueAt })),
  recordOf("state", { ...state, retriedVersion: version, payloadVersion: version }, { extension }),
  recordOf("result", { ...attempt, outcome: fc.constant("completed"), value: text }, { detail: filled }),
  recordOf(
    "result",
    { ...attempt, outcome: fc.constantFrom("error", "fatal"), error: text },
    { stack: filled, detail: filled },
  ),
  recordOf("result", { ...attempt, outcome: fc.constant("postponed"), delayMs: fc.nat(durationMaxMs) }),
  recordOf("result", { ...attempt, outcome: fc.constant("running") }, { startedAt: time }),
  recordOf("result", { ...attempt, outcome: fc.constantFrom("returned", "crashed") }),
  recordOf("attribute", { ...job, name: text, version, value: text }),
  recordOf("attribute", { ...job, name: fc.constant("payload"), version, value: payload }),
  recordOf("entry", { name: text, at: time, step: count, expiresAt: time, value: text }, { term: seq }),
  recordOf("event", { id: seq, previousId: seq, head: text, data: text }),
  recordOf("done", { ...job, last: seq, at: time }),
  recordOf("removal", { ...job, at: time, isOutcome: fc.boolean() }),
  recordOf("calls", { sender: name, last: seq, results: text }),
  recordOf("history", { spans: fc.array(span, { maxLength: 20 }) }),
  recordOf("mark", { term: version, position: seq, confirmed: seq }),
  recordOf("vote", { term: version, leader: name }, { copyId: name }),
  recordOf("foundings", { list: fc.array(fc.record({ term: version, leader: name, at: time }), { maxLength: 20 }) }),
  recordOf("pause", { version, isPaused: fc.boolean() }),
  recordOf("settled", { ...job, version }),
  recordOf("horizon", { at: time }),
  recordOf("clock", { skewMs: priority }),
  recordOf("replicaCount", { count }),
  recordOf("forget", { producer: name }),
  ...["key", "cancel", "reset"].map((type) => recordOf(type, job)),
  ...["clear", "resetValues"].map((type) => recordOf(type, {})),
);
const records = fc.array(record, { maxLength: 30 });

test("every record fits its estimated size, and is read as it was written", async () => {
  await fc.assert(
    fc.property(records, (written) => {
      for (const page of [written, ...written.map((one) => [one])])
        expect(decodePage(encodePage(page, 0))).toEqual(page);
    }),
  );
});

test("a damaged message is refused, or gives records that each have a type", async () => {
  const messages = records.map((written) => encodeMessage({ op: "add", records: written }));
  await fc.assert(
    fc.property(mutatedBytes(messages), (bytes) => {
      const message = decodeMessage(bytes);
      for (const one of message?.records ?? []) expect(one.type).toBeTypeOf("string");
    }),
  );
});

test("a damaged file gives only records that were written, and is not called intact if it has a hole", async () => {
  const marker = Buffer.from("8badf00d5ca1ab1e", "hex");
  const start = [headOf("mail", marker), networkBlockOf("shop", marker), blockOf([], marker)];
  const generated = fc
    .array(records, { maxLength: 4 })
    .map((pages) => Buffer.concat([...start, ...pages.map((page) => blockOf(page, marker))]));
  const files = fc
    .oneof(generated, fc.constantFrom(...releasedFiles(/0\.[7-9].*\.queue$/)))
    .chain((whole) => fc.tuple(fc.constant(whole), mutatedBytes(fc.constant(whole))));
  const textsOf = (found) => found.records.map((one) => JSON.stringify(one));
  await fc.assert(
    fc.property(files, async ([whole, damaged]) => {
      const [written, found] = [await readContent(whole), await readContent(damaged)];
      // Damage to the format's number can make the file that of another release, whose records mean something else.
      fc.pre(found.head.format === written.head.format);
      expect(textsOf(written)).toEqual(expect.arrayContaining(textsOf(found)));
      // A file that was cut between two blocks looks like an earlier state of itself.
      if (found.condition === "intact") expect(found.records).toEqual(written.records.slice(0, found.records.length));
    }),
  );
});

test("reading a damaged file of any release never throws", async () => {
  await fc.assert(
    fc.property(mutatedBytes(fc.constantFrom(...releasedFiles(/\.queue$/))), async (bytes) => {
      expect(["intact", "torn", "damaged"]).toContain((await readContent(bytes)).condition);
    }),
  );
});
