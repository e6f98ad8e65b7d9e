/** The shared state of one peer, with two neighbors that the test plays. */

import { type MapsEvent, ReplicatedMaps } from "../../../../src/protocol/core/maps/replicated-maps.ts";
import type { Neighbor, PeerId } from "../../../../src/protocol/core/model/identity.ts";
import { copiesCapability, type Entry } from "../../../../src/protocol/core/model/message.ts";
import { noSignatures, type Signatures } from "../../../../src/protocol/core/model/signatures.ts";
import { partIo } from "../../../support/component/context.ts";

export const epoch = 1_000;
export const idOf = (digit: number) => String(digit).repeat(32) as PeerId;
export const current = {
  link: 2,
  slot: 0,
  epoch,
  contact: { id: idOf(2) },
  capabilities: copiesCapability,
} as Neighbor;
export const other = { link: 3, slot: 1, epoch, contact: { id: idOf(3) }, capabilities: copiesCapability } as Neighbor;

export const goodProof = Uint8Array.of(1);
export const badProof = Uint8Array.of(0);
export const markedSignatures: Signatures = {
  isSigning: true,
  sign: (statement) => ({ ...statement, proof: goodProof }),
  verify: (statement) => ((statement as Entry).proof === goodProof ? "believed" : "forged"),
};

/** An entry of a peer that is not a neighbor. */
export function entryOf(key: string, fields: Partial<Entry> = {}): Entry {
  return { kind: "latest", map: "map", key, origin: idOf(4), epoch, time: 2_000, value: Uint8Array.of(7), ...fields };
}

export function stateScene(neighbors: readonly Neighbor[], { signatures = noSignatures, isNew = false } = {}) {
  const events: MapsEvent[] = [];
  const { io, sent, run } = partIo<MapsEvent>((_now, event) => events.push(event));
  const get = () => ({ epoch, status: "alive" }) as never;
  const sources = {
    members: { get },
    peer: get,
    isDirectoryKnown: () => true,
    signatures,
    clockMs: (now: number) => now,
  };
  const self = { contact: { id: idOf(1) }, epoch } as never;
  const state = new ReplicatedMaps(self, { ...sources, isSearching: () => false, hasOthers: () => true }, io);
  const scene = {
    state,
    events,
    sent,
    now: 2_000,
    pass(forMs: number): void {
      run(scene.now + forMs, scene.now);
      scene.now += forMs;
    },
    hear: (from: Neighbor, entries: readonly Entry[]) =>
      state.receive(scene.now, from, { type: "entries", isAll: false, entries }),
    sentTo: ({ link }: Neighbor): Entry[] =>
      sent.flatMap(([to, message]) => (to === link && message.type === "entries" ? message.entries : [])),
    keys: () => Array.from(state.all(), ({ key }) => key),
  };
  if (!isNew) state.onAlone(scene.now);
  for (const neighbor of neighbors) state.neighborUp(scene.now, neighbor);
  return scene;
}
