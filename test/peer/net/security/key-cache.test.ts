/** The cache of the public keys that signatures are checked with. */
import { createPublicKey } from "node:crypto";
import { expect, test, vi } from "vitest";
import { createIdentity, type Identity } from "../../../../src/peer/net/security/keys.ts";
import { isProven, proofOf } from "../../../../src/peer/net/security/signatures.ts";
import { setClockTo } from "./wall-clock.ts";

vi.mock("node:crypto", async (original) => {
  const crypto = await original<typeof import("node:crypto")>();
  return { ...crypto, createPublicKey: vi.fn(crypto.createPublicKey) };
});

const statement = Buffer.from("a statement");

/** Checks a signature of this peer. @returns whether its key was in the cache */
function wasCached(signer: Identity): boolean {
  vi.mocked(createPublicKey).mockClear();
  expect(isProven(signer.id, statement, proofOf(signer, statement))).toBe(true);
  return vi.mocked(createPublicKey).mock.calls.length === 0;
}

test("new peers push the keys of earlier ones out of the cache after an hour, and not before", () => {
  const [old, recent, later] = [createIdentity(), createIdentity(), createIdentity()];
  expect([old, recent, old, recent].map(wasCached)).toEqual([false, false, true, true]);
  setClockTo(Date.now() + 3_600_000);
  expect([later, old, later, old].map(wasCached)).toEqual([false, false, true, true]);
});
