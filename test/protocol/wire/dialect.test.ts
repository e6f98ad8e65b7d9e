import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { dialectBytes, dialectOf } from "../../../src/protocol/wire/dialect.ts";
import { NativeReader, nativePreamble } from "../../../src/protocol/wire/native.ts";

interface PreambleVector {
  readonly name: string;
  readonly hex: string;
  readonly dialect: string;
  readonly reason: string;
}

const vectors = JSON.parse(readFileSync("docs/internals/protocol-vectors.json", "utf8")) as {
  preamble: string;
  preambles: PreambleVector[];
};

describe("the first bytes of a connection", () => {
  test("the preamble counts as native once its three fixed bytes have arrived, and is undecided until then", () => {
    const bytes = nativePreamble();
    expect(Buffer.from(bytes).toString("hex")).toBe(vectors.preamble);
    const decisions = [0, 1, 2, 3, 4].map((length) => dialectOf(bytes.subarray(0, length)));
    expect(decisions).toEqual(["unknown-yet", "unknown-yet", "unknown-yet", "native", "native"]);
    expect(dialectBytes).toBe(3);
  });

  test("a first byte of 0x16 means TLS, and any other outside the preamble means classic", () => {
    const others = new Map([
      [nativePreamble()[0], "unknown-yet"],
      [0x16, "tls"],
    ]);
    for (let byte = 0; byte < 256; byte++) {
      expect(dialectOf(Uint8Array.of(byte))).toBe(others.get(byte) ?? "classic");
    }
  });

  test("no text of any kind begins like the preamble", () => {
    const decoder = new TextDecoder("utf-8", { fatal: true });
    for (let second = 0; second < 256; second++) {
      expect(() => decoder.decode(Uint8Array.of(nativePreamble()[0]!, second, 0x80, 0x80))).toThrow();
    }
  });

  test.each(vectors.preambles)("$name", ({ hex, dialect, reason }) => {
    const bytes = Buffer.from(hex, "hex");
    expect(dialectOf(bytes)).toBe(dialect);
    expect(new NativeReader().push(bytes)).toMatchObject({ messages: [], refusal: { reason } });
  });
});
