import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { parseGossip } from "../../../src/protocol/classic/texts.ts";
import { ClassicReader, encodeClassic } from "../../../src/protocol/wire/classic.ts";

const ts = "1731234567.123456";
const bytes = (text: string) => new TextEncoder().encode(text);
const reader = () => new ClassicReader({ expects: "requests", remoteIp: "127.0.0.1" });

function read(...pieces: string[]) {
  const one = reader();
  const readings = [...pieces.map((piece) => one.push(bytes(piece))), one.end()];
  const messages = readings.flatMap((reading) => reading.messages);
  const texts = messages.map((message) => new TextDecoder().decode(encodeClassic(message)));
  return { messages, texts, refusal: readings.find(({ refusal }) => refusal)?.refusal?.reason };
}

describe("gossip without a port", () => {
  test.each([
    [`${ts}:10.0.0.1:1`, `${ts}:10.0.0.1:9:GOSSIP1`],
    [`${ts}:10.0.0.1:10\r\n`, `${ts}:10.0.0.1:9:GOSSIP10`],
    [`${ts}:10.0.0.1:0~\0`, `${ts}:10.0.0.1:9:GOSSIP0`],
    [`${ts}:10.0.0.1:GOSSIP3`, `${ts}:10.0.0.1:9:GOSSIP3`],
    [`${ts}:10.0.0.1:Msg#4`, `${ts}:10.0.0.1:9:GOSSIP Msg#4`],
    [`${ts}:10.0.0.1: hello ~ 東京 \n`, `${ts}:10.0.0.1:9:GOSSIP hello ~ 東京`],
    ["1731234567:[::1]:1", "1731234567:[::1]:9:GOSSIP1"],
    ["1731234567123:localhost:1", "1731234567123:localhost:9:GOSSIP1"],
  ])("%j is completed to %j", (written, completed) => {
    expect(read(written)).toEqual({ messages: [parseGossip(completed)], texts: [completed], refusal: undefined });
  });

  test("is completed to a text that every reader takes for one unchanged message, however the input is split", async () => {
    const body = fc.string({ unit: "grapheme", minLength: 1, maxLength: 60, size: "max" }).map((text) => `x${text}`);
    await fc.assert(
      fc.property(fc.oneof(body, fc.nat().map(String)), (typed) => {
        const written = `${ts}:10.0.0.1:${typed.replace(/[:\0\r\n]/g, "")}`;
        const { texts } = read(written);
        expect(texts).toHaveLength(1);
        expect(read(...written).texts).toEqual(texts);
        expect(read(texts[0]!).texts).toEqual(texts);
        // The original program looks at nothing else.
        expect(texts[0]!.split(":")[3]).toMatch(/^GOSSIP/);
      }),
    );
  });

  test.each([
    [`${ts}:10.0.0.1:1`, "1731234572.5:10.0.0.1:2"],
    ["1731234567:10.0.0.1:10", "1731234572:10.0.0.1:Msg2"],
    ["1731234567123:10.0.0.1:1", "1731234572123:10.0.0.1:2"],
    [`${ts}:10.0.0.1:done.`, "1731234572:10.0.0.1:6001:GOSSIP2"],
    [`${ts}:10.0.0.1:6001:GOSSIP10`, "1731234572.5:10.0.0.1:2"],
    [`${ts}:10.0.0.1:6001:GOSSIP1`, "1731234572:[::1]:Msg2"],
    [`${ts}:10.0.0.1:1`, `Liveness Request:${ts}:10.0.0.1`],
  ])("%j is separated from a following %j", (first, second) => {
    const apart = [...read(first).texts, ...read(second).texts];
    expect(apart).toHaveLength(2);
    for (const between of ["", "\n", "~"]) expect(read(first + between + second).texts).toEqual(apart);
  });

  test("is not mistaken for a full gossip that pauses in its port, or after it", () => {
    const full = `${ts}:10.0.0.1:6001:GOSSIP1`;
    for (let at = full.indexOf("6001"); at <= full.indexOf("GOSSIP1"); at++) {
      const one = reader();
      const early = [...one.push(bytes(full.slice(0, at))).messages, ...one.quiet().messages];
      one.push(bytes(full.slice(at)));
      expect([early, one.end()]).toEqual([[], { messages: [parseGossip(full)] }]);
    }
  });

  test("is read on an open connection: at once with a line end, and after a silence if it ends with a word", () => {
    expect(reader().push(bytes(`${ts}:10.0.0.1:1\n`)).messages).toHaveLength(1);
    const one = reader();
    expect(one.push(bytes(`${ts}:10.0.0.1:Msg1`)).messages).toEqual([]);
    expect(one.quiet().messages).toMatchObject([{ body: "GOSSIP Msg1" }]);
  });

  test("that ends with a number is read on an open connection only after a long silence", () => {
    const one = reader();
    one.push(bytes(`${ts}:10.0.0.1:1`));
    expect([one.quiet().messages, one.quiet(true).messages]).toMatchObject([[], [{ body: "GOSSIP1" }]]);
  });

  test("is refused if the completed text would exceed what the original program reads", () => {
    const written = (length: number) => `${ts}:10.0.0.1:`.padEnd(length, "x");
    expect(read(written(1_015)).texts[0]).toHaveLength(1_024);
    expect(read(written(1_016))).toMatchObject({ messages: [], refusal: "too-long" });
  });
});

describe("a death report without a port", () => {
  test.each([
    [`Dead Node:10.0.0.1:${ts}:10.0.0.2`, "10.0.0.1:9"],
    ["Dead Node:10.0.0.1:1731234567:10.0.0.2", "10.0.0.1:9"],
    [`Dead Node:[::1]:${ts}:[::2]`, "[::1]:9"],
  ])("%s names an IP, and is logged as it came", (text, dead) => {
    expect(read(`${text}\n`)).toMatchObject({ messages: [{ dead, lacksPort: true }], texts: [text] });
  });

  test("is not what a report with a port becomes, even one with the port 9", () => {
    expect(read(`Dead Node:10.0.0.1:9:${ts}:10.0.0.2`).messages[0]).not.toHaveProperty("lacksPort");
  });

  test("is refused if a mistyped port stands before the timestamp", () => {
    expect(read(`Dead Node:10.0.0.1:600001:${ts}:10.0.0.2`)).toMatchObject({ messages: [], refusal: "not-a-message" });
  });
});
