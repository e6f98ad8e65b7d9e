import { expect, test, vi } from "vitest";
import { peerConfig } from "../../../src/core/config.js";
import { DirectoryTable } from "../../../src/core/directory/table.js";
import { StandingLinks } from "../../../src/core/links/standing-links.js";
import { type StraightEvent, StraightWay } from "../../../src/core/straight/straight.js";
import { Timers } from "../../../src/core/timers.js";
import { addressOf, idOf } from "../../support/numbered.js";
import { partIo } from "../part-io.js";

test("a peer without neighbors waits again for a suspect that is cleared while it waits for another", () => {
  const config = peerConfig({});
  const self = { contact: { id: idOf(1), address: addressOf(1) }, epoch: 1, network: "test" };
  const members = new DirectoryTable(config.directory, new Timers(), () => {});
  for (const number of [2, 3]) {
    const contact = { id: idOf(number), address: addressOf(number) };
    members.put(0, { ...contact, epoch: 1, incarnation: 1, hasLeft: false, tags: {}, secrets: [] });
  }
  const { io, run } = partIo<StraightEvent>();
  let suspects = [idOf(2)];
  const sources = {
    links: new StandingLinks(self, { ...io, dial: (address) => io.dial(address) }, io.timers),
    members,
    neighbors: () => [],
    isSuspect: (id) => suspects.includes(id),
    isDirectoryKnown: () => true,
    sendDirect() {},
    // A mixed network, in which no poll is of use.
    topics: { isLegacy: () => true, of: () => undefined, poll: (now, _kind, end) => end(now) },
  } satisfies ConstructorParameters<typeof StraightWay>[2];
  const straight = new StraightWay(self, config, sources, io);
  const told = vi.fn();
  const suspect = (now: number, ...numbers: number[]) => {
    suspects = numbers.map(idOf);
    straight.moved(now);
    run(now, now);
  };
  straight.tellAll(0, told);
  run(2_900, 0);
  suspect(2_900, 3);
  expect(told).not.toHaveBeenCalled();
  suspect(2_901, 2, 3);
  expect(told).toHaveBeenCalledOnce();
});
