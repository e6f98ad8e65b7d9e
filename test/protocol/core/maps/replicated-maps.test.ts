import { describe, expect, test } from "vitest";
import { ReplicatedMaps } from "../../../../src/protocol/core/maps/replicated-maps.ts";
import type { Neighbor, PeerId } from "../../../../src/protocol/core/model/identity.ts";
import type { Entry, Message } from "../../../../src/protocol/core/model/message.ts";
import { noSignatures } from "../../../../src/protocol/core/model/signatures.ts";
import { partIo } from "../../../support/component/context.ts";

const self = { contact: { id: "1".repeat(32) as PeerId, address: "10.0.0.1:5000" }, epoch: 1_000, network: "test" };
const neighbor = { link: 7, slot: 0, contact: { id: "3".repeat(32) } } as Neighbor;
const said: Entry = {
  kind: "presence",
  map: "room",
  key: "ann",
  origin: "2".repeat(32) as PeerId,
  epoch: 500,
  time: 2_000,
  value: new Uint8Array(1),
};

/** The state of a peer that has one neighbor, and knows these epochs. */
function stateOf(epochs: Readonly<Record<PeerId, number>> = {}, isDirectoryKnown = () => true) {
  const { io, sent, run } = partIo();
  const get = (id: PeerId) =>
    epochs[id] === undefined ? undefined : ({ epoch: epochs[id], status: "alive" } as never);
  const sources = {
    members: { get },
    peer: get,
    isDirectoryKnown,
    signatures: noSignatures,
    clockMs: (now: number) => now,
  };
  const state = new ReplicatedMaps(self as never, { ...sources, isSearching: () => false, hasOthers: () => true }, io);
  state.onAlone(0);
  state.neighborUp(0, neighbor);
  const pass = (from: number, until: number) => run(until, from);
  return { state, sent, pass };
}

function entriesOf(sent: readonly (readonly [number, Message])[]): Entry[] {
  return sent.flatMap(([, message]) => (message.type === "entries" || message.type === "copy" ? message.entries : []));
}

describe("presence", () => {
  test("the presence of an unknown peer is not copied to others, and is forgotten after a minute", () => {
    const { state, sent, pass } = stateOf();
    state.receive(2_000, neighbor, { type: "entries", isAll: false, entries: [said] });
    expect([...state.all()]).toEqual([said]);
    state.sendItems(2_000, neighbor, state.replica.store.index.ids(), false);
    state.sendItems(2_000, neighbor, [], true);
    pass(2_000, 62_000);
    expect([entriesOf(sent), [...state.all()]]).toEqual([[], []]);
  });

  test("an owner without a record keeps presence unready only until the member list is known", () => {
    let isListKnown = false;
    const { state } = stateOf({}, () => isListKnown);
    state.receive(2_000, neighbor, { type: "entries", isAll: false, entries: [said] });
    expect(state.replica.owners.isSettled).toBe(false);
    isListKnown = true;
    expect(state.replica.owners.isSettled).toBe(true);
  });

  test("new presence overrides that of an earlier process whose clock was ahead", () => {
    for (const epoch of [999, 1_001]) {
      const { state, sent, pass } = stateOf({ [self.contact.id]: self.epoch });
      state.set(2_000, { kind: "presence", map: "room", key: "ann", value: new Uint8Array(2) });
      const ghost = { ...said, origin: self.contact.id, epoch, time: 9_000 };
      state.receive(2_100, neighbor, { type: "entries", isAll: false, entries: [ghost] });
      pass(2_100, 2_200);
      expect(entriesOf(sent).at(-1)).toMatchObject({ epoch: self.epoch, time: 9_001, value: new Uint8Array(2) });
    }
  });
});
