import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { DigestIndex, hashOf } from "../../../../src/protocol/core/anti-entropy/digest-index.ts";
import type { PeerId } from "../../../../src/protocol/core/model/identity.ts";
import type { PrefixSums } from "../../../../src/protocol/core/model/message.ts";

interface HashVector {
  readonly id: PeerId;
  readonly epoch: number;
  readonly numbers: readonly number[];
  readonly lower: number;
  readonly upper: number;
}

/** Made by a program of its own, in another language, from the text of docs/internals/protocol/. */
const { hashes, sums } = JSON.parse(readFileSync("docs/internals/protocol-vectors.json", "utf8")) as {
  readonly hashes: readonly HashVector[];
  readonly sums: {
    readonly hashes: readonly number[];
    readonly lower: number;
    readonly upper: number;
    readonly count: number;
    readonly parts: readonly PrefixSums[];
  };
};

test.each(hashes)("the hash of $id, epoch $epoch and $numbers", ({ id, epoch, numbers, lower, upper }) => {
  expect(hashOf(id, epoch, numbers)).toEqual({ lower, upper });
});

describe("versions", () => {
  test("digests add up to the documented sums, and subtracting them leaves nothing", () => {
    const versions = new DigestIndex();
    const chosen = sums.hashes.map((index) => hashes[index]!);
    for (const one of chosen) versions.tally(one.id, one, 1);
    const { lower, upper, count, parts } = sums;
    expect(versions).toMatchObject({ lower, upper, count });
    for (const part of parts) expect(versions.sums([part.prefix])).toEqual([part]);
    for (const one of chosen) versions.tally(one.id, one, -1);
    expect(versions).toMatchObject({ lower: 0, upper: 0, count: 0 });
  });
});
