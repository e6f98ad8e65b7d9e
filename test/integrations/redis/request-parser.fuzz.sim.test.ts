import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ProtocolError, RequestParser } from "../../../src/integrations/redis/resp/request-parser.ts";
import { chunkPlaces, chunksOf, mutatedBytes, mutatedText } from "../../support/mutations.ts";
import { request } from "./wire-client.ts";

function parse(chunks: readonly Buffer[], isAuthenticated: boolean) {
  const parser = new RequestParser();
  const found = [];
  try {
    for (const chunk of chunks) {
      parser.push(chunk);
      for (let words = parser.next(isAuthenticated); words; words = parser.next(isAuthenticated)) found.push(words);
    }
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    found.push(error.message);
  }
  return found;
}

const word = fc.uint8Array({ maxLength: 300 }).map((bytes) => Buffer.from(bytes).toString("latin1"));
const requests = fc.array(fc.array(word, { maxLength: 12 }), { maxLength: 6 });
const bytesOf = (all: string[][]) => Buffer.from(all.map((words) => request(...words)).join(""), "latin1");

test("requests with any bytes are read as they were written, in any chunks", async () => {
  await fc.assert(
    fc.property(requests, chunkPlaces, (written, places) => {
      expect(parse(chunksOf(bytesOf(written), places), true)).toEqual(written);
    }),
  );
});

test("damaged requests give the same words and the same protocol error, in any chunks", async () => {
  const samples = [request("PUBLISH", "news", "hello"), "PUBLISH news \"a\\x41 b\" 'c'\r\nPING\n"];
  const texts = mutatedText(samples, ["*", "$", "\r", "\n", "-", '"', "'", "\\", " ", "9", "*1\r\n", "x".repeat(100)]);
  const damaged = fc.oneof(
    mutatedBytes(requests.map(bytesOf)),
    texts.map((text) => Buffer.from(text)),
  );
  await fc.assert(
    fc.property(damaged, chunkPlaces, fc.boolean(), (bytes, places, isAuthenticated) => {
      expect(parse(chunksOf(bytes, places), isAuthenticated)).toEqual(parse([bytes], isAuthenticated));
    }),
  );
});
