import { expect, test } from "vitest";
import { secretGroups, secretsLine } from "../../../src/operate/cli/commands/peers/secret-groups.ts";
import type { Address } from "../../../src/protocol/core/model/address.ts";
import type { DirectoryEntry } from "../../../src/protocol/core/model/message.ts";

function peers(count: number, secrets: readonly string[], changes: Partial<DirectoryEntry> = {}): DirectoryEntry[] {
  return Array.from({ length: count }, (_, index) => ({
    id: undefined,
    address: `10.0.0.${index + 1}:5000` as Address,
    dialect: "native",
    status: "alive",
    epoch: 1,
    incarnation: 1,
    forMs: 0,
    seenAgoMs: undefined,
    rttMs: undefined,
    tags: {},
    secrets,
    ...changes,
  }));
}

const [old, next] = ["3f9c1a2b", "77aa01ff"];
const linesOf = (entries: readonly DirectoryEntry[]) => secretGroups(entries).map(secretsLine);

test("a network without a secret has no lines about secrets", () => {
  expect(linesOf([])).toEqual([]);
  expect(linesOf(peers(3, []))).toEqual([]);
});

test("each list of secrets gets a line, and the smaller groups name up to five of their peers", () => {
  expect(linesOf(peers(1, [old]))).toEqual(["fingerprints: 3f9c1a2b at the only peer"]);
  expect(linesOf(peers(40, [next, old]))).toEqual(["fingerprints: 77aa01ff, 3f9c1a2b at all 40 peers"]);
  expect(linesOf([...peers(1, []), ...peers(7, [old]), ...peers(32, [old, next])])).toEqual([
    "fingerprints: 3f9c1a2b, 77aa01ff at 32 of 40 peers",
    "fingerprints: 3f9c1a2b at 7 of 40 peers: 10.0.0.1:5000, 10.0.0.2:5000, 10.0.0.3:5000, 10.0.0.4:5000, 10.0.0.5:5000 and 2 more",
    "fingerprints: none at 1 of 40 peers: 10.0.0.1:5000",
  ]);
});

test("the order of secrets separates groups, and dead, left and classic peers are not counted", () => {
  const entries = [
    ...peers(2, [old, next]),
    ...peers(1, [next, old], { status: "suspect" }),
    ...peers(1, [old], { status: "dead" }),
    ...peers(1, [old], { status: "left" }),
    ...peers(1, [], { dialect: "classic" }),
  ];
  expect(secretGroups(entries)).toEqual([
    { secrets: [old, next], peers: 2, of: 3, addresses: [] },
    { secrets: [next, old], peers: 1, of: 3, addresses: ["10.0.0.1:5000"] },
  ]);
});

test("at most eight groups are printed, however many fingerprints the peers report", () => {
  const entries = Array.from({ length: 100 }, (_, index) => peers(1, [`${10_000_000 + index}`])).flat();
  expect(linesOf(entries)).toHaveLength(8);
});
