import { expect, test } from "vitest";
import { type DirectEvent, DirectMessages } from "../../src/core/direct/direct.js";
import { noSignatures } from "../../src/core/signatures.js";
import { addressOf, idOf } from "../support/numbered.js";
import { partIo } from "./part-io.js";

test("a stuck link is replaced by a new one, not by another that may share its connection", () => {
  const self = { contact: { id: idOf(1), address: addressOf(1) }, epoch: 1, network: "test" };
  const other = { id: idOf(2), address: addressOf(2), epoch: 1 };
  const record = { ...other, incarnation: 1, hasLeft: false, tags: {}, secrets: [] };
  const members = { get: () => record, isPresent: () => true };
  const { io, run, closed, dialed } = partIo<DirectEvent>();
  const sources = {
    members,
    signatures: noSignatures,
    maxPayloadBytes: 100,
    neighbors: () => [],
    isTransferringOn: () => false,
  };
  const direct = new DirectMessages(self, sources, io);
  for (const link of [-1, -2]) {
    direct.accept(0, link, other, { type: "receipt", to: idOf(1), toEpoch: 1, by: other.id, byEpoch: 1, seq: 0 });
  }
  const contents = [{ topic: "t", payload: new Uint8Array(1) }];
  direct.send(0, { token: 1, to: other.id, kind: "message", about: 0, contents, publishedAt: 0 });
  run(3_000);
  expect([closed, dialed]).toEqual([[-1, -2], [other.address]]);
});
