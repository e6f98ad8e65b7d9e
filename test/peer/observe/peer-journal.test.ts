import { setImmediate as turn } from "node:timers/promises";
import { expect, test } from "vitest";
import { Peer } from "../../../src/peer/api/peer.ts";
import { PeerServices } from "../../../src/peer/api/peer-services.ts";
import { journalOf } from "../../../src/peer/observe/peer-journal.ts";
import { joinAddress } from "../../../src/protocol/core/model/address.ts";
import { parsePeerId } from "../../../src/protocol/core/model/identity.ts";
import type { PeerState } from "../../../src/protocol/core/model/record.ts";
import type { PeerEvent } from "../../../src/protocol/core/peer-events.ts";

const id = parsePeerId("0123456789abcdef0123456789abcdef")!;
const address = joinAddress("10.0.0.1", 6001)!;
const seed = joinAddress("10.0.0.9", 5001)!;
const neighbor = {
  id,
  address,
  dialect: "native",
  names: ["spiffe://example.org/web"],
  since: 1,
  rttMs: undefined,
  isCongested: false,
} as const;

/** What is written down of these events. */
async function written(events: readonly PeerEvent[]): Promise<{ lines: string[]; warnings: string[]; told: string[] }> {
  const services = new PeerServices();
  const nothing = async () => {};
  const snapshot = () => undefined as never;
  const runner = {
    address,
    call: () => Object.assign([], { watch() {}, onChange() {}, onDrain() {}, onOwnRecord() {} }) as never,
    nextTurn: nothing,
    soon() {},
    settle: async () => 0,
    isolated: (code: () => void) => code(),
    snapshot,
    unref() {},
    close: nothing,
  };
  const peer = new Peer({ id, network: "hearsay", maxPayloadBytes: 1_000, directory: "full" }, runner, services);
  const result = { lines: [] as string[], warnings: [] as string[], told: [] as string[] };
  journalOf(peer, {
    onLine: (line) => result.lines.push(line),
    onWarning: (line) => result.warnings.push(line),
    onEvent: ({ type }) => result.told.push(type),
  });
  for (const event of events) services.sink.notify(event);
  await turn();
  return result;
}

test("the journal logs a peer's lifecycle, omits renewals, and does not warn about being the first peer", async () => {
  const { lines, warnings, told } = await written([
    { type: "registered", seed, contacts: 0 },
    { type: "alone", message: "" },
    { type: "joined", alone: true },
    { type: "registered", seed, contacts: 1 },
    { type: "link", neighbor },
    { type: "unlink", neighbor, reason: "silent" },
  ]);
  expect(lines).toEqual([
    `Registered -- ${seed} (0 other peers)`,
    "Joined, the first here",
    `Linked -- ${address} spiffe://example.org/web`,
    `Unlinked -- ${address} (silent)`,
  ]);
  expect(warnings).toEqual([]);
  expect(told).toEqual(["registered", "alone", "joined", "registered", "link", "unlink"]);
});

test("a lone peer is logged as the first only if a seed knows no other", async () => {
  const { lines } = await written([{ type: "joined", alone: true }]);
  expect(lines).toEqual(["Started, no other peer found yet"]);
});

test("joins, updates and departures are logged, with control characters in tags escaped", async () => {
  const tags = { role: "worker", name: "\u001b[2J" };
  const state: PeerState = {
    id,
    address,
    dialect: "native",
    status: "alive",
    epoch: 1,
    incarnation: 1,
    tags,
    secrets: [],
    since: 1,
    seenAt: undefined,
    rttMs: undefined,
    isSelf: false,
    isObserver: false,
    isDialable: true,
  };
  const { lines, warnings, told } = await written([
    { type: "join", peer: state },
    { type: "update", peer: { ...state, tags: {} } },
    { type: "suspect", peer: state },
    { type: "alive", peer: state },
    { type: "dead", peer: state },
    { type: "leave", peer: state },
  ]);
  expect(lines).toEqual([
    `Join -- ${address} (role=worker name=\\x1b[2J)`,
    `Update -- ${address}`,
    `Suspect -- ${address}`,
    `Alive -- ${address}`,
    `Dead -- ${address}`,
    `Leave -- ${address}`,
  ]);
  expect(warnings).toEqual([]);
  expect(told).toEqual(["join", "update", "suspect", "alive", "dead", "leave"]);
});

test("failures are logged as warnings, with control characters from strangers escaped", async () => {
  const { warnings } = await written([
    { type: "seed-failed", seed, failure: "refuses connections", retryInMs: 500 },
    { type: "seed-found", address: seed },
    { type: "joined", alone: false },
    { type: "gap", origin: id, epoch: 1, first: 4, last: 6, count: 3 },
    { type: "slow", neighbor, isSlow: true },
    { type: "slow", neighbor, isSlow: false },
    { type: "turned-away", remote: "10.0.0.7:1", reason: "garbage", message: "\u001b[2J" },
    { type: "alone", message: "" },
  ]);
  expect(warnings).toEqual([
    `seed ${seed} refuses connections; next try in 0.5 s`,
    `${seed} is a seed, but was given as a peer: it is used as a seed`,
    `3 messages of ${id} can't be recovered (#4 to #6)`,
    `neighbor ${address} reads too slowly`,
    "turned away 10.0.0.7:1: \\x1b[2J",
    "no other peer can be reached; trying again with growing pauses",
  ]);
});

test("a peer of another network is logged once, however often it connects", async () => {
  const mismatch = { type: "mismatched", address: seed, ours: "a", theirs: "b" } as const;
  const failure = { type: "seed-failed", seed, failure: "belongs to another network", retryInMs: 500 } as const;
  const { warnings } = await written([mismatch, failure, mismatch, failure]);
  expect(warnings).toEqual([`${seed} belongs to the network "b", and this peer to "a"`]);
});
