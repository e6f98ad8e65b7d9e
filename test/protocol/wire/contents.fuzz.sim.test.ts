/** The parsers of what other peers put into their messages. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { readJson, writeJson } from "../../../src/integrations/adapters/bytes-in-json.ts";
import { readNote, writeNote } from "../../../src/peer/api/messages/message-note.ts";
import { globLiterals, globMatcher } from "../../../src/peer/api/subscribe/glob.ts";
import { composeGossip, parseGossip } from "../../../src/protocol/classic/texts.ts";
import { blankLoss, decodeLosses, encodeLosses } from "../../../src/protocol/core/session/loss-report.ts";
import { mutatedBytes, mutatedJson, mutatedText } from "../../support/mutations.ts";

test("any note has only fields of the right types", async () => {
  const numbers = { expiresAt: 1, part: 1, partCount: 2, call: 3, attempt: 4, position: 5, timeoutMs: 6 };
  const sample = { ...numbers, headers: { a: "b" }, state: "s", handler: "h", detail: { code: "c", data: [1] } };
  const texts = fc.oneof(
    mutatedJson([sample]).map((note) => JSON.stringify(note)),
    mutatedText([writeNote(sample)], ['"', "{", "}", "[", ",", "\\", "null"]),
    fc.json(),
  );
  await fc.assert(
    fc.property(texts, (text) => {
      const note = readNote(text) ?? {};
      for (const [name, value] of Object.entries(note))
        expect([typeof sample[name], "undefined"]).toContain(typeof value);
      for (const value of Object.values(note.headers ?? {})) expect(value).toBeTypeOf("string");
    }),
  );
});

test("a damaged loss report gives only counts and numbers that are safe integers", async () => {
  const [{ payload }] = encodeLosses([{ ...blankLoss, kind: "skipped", number: 1, count: 2, last: 3 }]).contents;
  await fc.assert(
    fc.property(mutatedBytes(fc.constant(payload)), (bytes) => {
      for (const { kind, topic, ...numbers } of decodeLosses({ batch: { messages: [{ topic: "t", payload: bytes }] } }))
        expect(
          Object.values(numbers).filter((one) => !Number.isSafeInteger(one) || one < 0),
          `${kind} of ${topic}`,
        ).toEqual([]);
    }),
  );
});

test("a text that is taken for one classic message has fields that give the same message", async () => {
  const samples = ["1731234567.89:127.0.0.1:6001:GOSSIP1 hello", "1731234567:[::1]:65535:GOSSIP"];
  await fc.assert(
    fc.property(mutatedText(samples, [":", ".", "[", "]", "GOSSIP", "Dead Node:", "\n", ...samples]), (text) => {
      const gossip = parseGossip(text);
      if (gossip === undefined) return;
      const composed = composeGossip(gossip.timestamp, gossip.origin, gossip.body);
      expect(parseGossip(composed.text)).toEqual({ ...gossip, text: composed.text });
    }),
  );
});

test("JSON with bytes is read as it was written", async () => {
  const leaf = fc.oneof(
    fc.string({ unit: "binary", maxLength: 50 }),
    fc.integer(),
    fc.uint8Array({ maxLength: 200 }).map(Buffer.from),
  );
  const marked = fc.uint8Array({ maxLength: 9 }).map((bytes) => JSON.parse(writeJson([Buffer.from(bytes)]))[0]);
  await fc.assert(
    fc.property(fc.anything({ values: [leaf, marked], maxDepth: 3 }), (value) => {
      expect(readJson(writeJson({ value }))).toEqual({ value });
    }),
  );
});

test("every name that a glob matches contains the glob's literals", async () => {
  const samples = ["news.*", "a?[b-d]\\*e", "*é[^x]z"];
  const names = ["news.sport", "axc*e", "caféyz"];
  const pieces = ["*", "?", "[", "]", "^", "-", "\\", "é"];
  await fc.assert(
    fc.property(
      mutatedText(samples, pieces),
      fc.array(mutatedText(names, pieces), { maxLength: 10 }),
      (glob, others) => {
        for (const name of [...names, ...others, glob].filter(globMatcher(glob))) {
          for (const { text } of globLiterals(glob))
            expect(Buffer.from(name).includes(Buffer.from(text)), `${text} in ${name}`).toBe(true);
        }
      },
    ),
  );
});
