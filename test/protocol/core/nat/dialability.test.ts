import { expect, test } from "vitest";
import type { Neighbor } from "../../../../src/protocol/core/model/identity.ts";
import { relayCapability } from "../../../../src/protocol/core/model/message.ts";
import { Dialability, type DialabilityEvent } from "../../../../src/protocol/core/nat/dialability.ts";
import { partIo } from "../../../support/component/context.ts";
import { addressOf, idOf } from "../../../support/numbered.ts";

test("a reachability test without a report is retried with another neighbor, within a rate limit", () => {
  const { io, neighbors, dialed, run } = partIo<DialabilityEvent>();
  const contactOf = (number: number) => ({ id: idOf(number), address: addressOf(number) });
  const sources = { links: { pooledConnectionOf: () => ({ isDialed: true }) }, members: { get: () => undefined } };
  const self = { contact: contactOf(9), epoch: 1, network: "test" };
  const dialability = new Dialability(self, true, sources as never, io);
  for (const number of [1, 2]) {
    neighbors.push({ link: 100 + number, contact: contactOf(number), capabilities: relayCapability } as Neighbor);
    dialability.neighborUp(0, neighbors.at(-1)!);
  }
  expect(dialed).toEqual([addressOf(1)]);
  run(3_000);
  expect(dialed).toEqual([addressOf(1), addressOf(2)]);
  run(600_000);
  expect(dialed.length).toBeLessThanOrEqual(5);
});

test("a neighbor runs the reachability test for an accuser that can't be dialed itself", () => {
  const { io, neighbors, dialed } = partIo<DialabilityEvent>();
  const contactOf = (number) => ({ id: idOf(number), address: addressOf(number) });
  const members = { get: (id) => ({ tags: id === idOf(2) ? {} : { "hearsay.relays": addressOf(2) } }) };
  const dialability = new Dialability({ contact: contactOf(9), epoch: 1, network: "test" }, true, { members }, io);
  for (const number of [1, 2]) neighbors.push({ contact: contactOf(number), capabilities: relayCapability });
  dialability.onAccused(0, contactOf(3));
  expect(dialed).toEqual([addressOf(2)]);
});
