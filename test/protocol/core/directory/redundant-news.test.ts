/** What a peer neither sends nor verifies, because it would change nothing. A partition produces much of it. */
import { expect, test } from "vitest";
import { peerConfig } from "../../../../src/protocol/core/config.ts";
import { Directory } from "../../../../src/protocol/core/directory/directory.ts";
import { noSignatures } from "../../../../src/protocol/core/model/signatures.ts";
import { partIo } from "../../../support/component/context.ts";
import { PeerWorld } from "../../../support/core/peer-world.ts";
import { addressOf, idOf } from "../../../support/numbered.ts";

const recordOf = (number: number, incarnation = 1) => ({
  id: idOf(number),
  address: addressOf(number),
  epoch: 1,
  incarnation,
  hasLeft: false,
  tags: {},
  secrets: [],
});

const accusationOf = (subject: number, accuser: number, evidence = "silent") => ({
  subject: idOf(subject),
  incarnation: 1,
  accuser: idOf(accuser),
  evidence,
});

/** The member list of peer 1, with the peers 1 to 9. Its neighbors are 2, 3 and 4, on the links with those numbers. */
function memberList() {
  const counts = { verified: 0 };
  const verify = () => {
    counts.verified++;
    return "believed";
  };
  const self = { contact: recordOf(1), epoch: 1, network: "test", signatures: { ...noSignatures, verify } };
  const { io, neighbors, sent } = partIo((now, { type, accusation, from }) => {
    if (type !== "heard-accusation") return;
    const accusations = [...table.accusationsOf(accusation.subject), accusation];
    directory.onAccused(now, { record: table.get(accusation.subject), accusation, accusations, from });
  });
  const directory = new Directory(self, peerConfig({}), {}, io);
  const { table } = directory;
  for (let number = 1; number <= 9; number++) table.put(0, recordOf(number));
  neighbors.push(...[2, 3, 4].map((link) => ({ link, contact: recordOf(link) })));
  const hear = (from: number, news: object) =>
    directory.receive(0, neighbors[from - 2], { records: [], ended: [], accusations: [], ...news });
  /** Flushes the news. @returns the link of each accusation that is sent */
  const forwarded = () => {
    directory.gossip.flush(0);
    return sent.splice(0).flatMap(([link, { accusations }]) => accusations.map(() => link));
  };
  return { table, counts, hear, forwarded };
}

test.each([
  ["the same accusation", "unresponsive", [4]],
  ["only weaker evidence of that accuser", "silent", [3, 4]],
])("after a neighbor has sent %s, a waiting accusation goes to the others that need it", (_what, evidence, links) => {
  const { hear, forwarded } = memberList();
  hear(2, { accusations: [accusationOf(5, 6, "unresponsive")] });
  hear(3, { accusations: [accusationOf(5, 6, evidence)] });
  expect(forwarded()).toEqual(links);
});

test("an accusation that is refuted while it waits is not forwarded", () => {
  const { hear, forwarded } = memberList();
  hear(2, { accusations: [accusationOf(5, 6), accusationOf(7, 6)] });
  hear(3, { records: [recordOf(5, 2)] });
  expect(forwarded()).toEqual([3, 4]);
});

test("a dead peer's accusation is forwarded only to the accused, and to all neighbors when the accuser returns", () => {
  const { table, hear, forwarded } = memberList();
  table.markDead(0, recordOf(6), []);
  const ended = [4, 5].map((number) => ({ record: recordOf(number), agoMs: 0 }));
  hear(2, { ended, accusations: [accusationOf(4, 6), accusationOf(5, 6)] });
  expect(forwarded()).toEqual([4]);
  hear(4, { records: [recordOf(4, 2)] });
  hear(2, { records: [recordOf(6, 2)] });
  expect(forwarded()).toEqual([2, 3, 4]);
});

test("of the records by which a dead neighbor would revive peers, only its own is verified", () => {
  const { table, counts, hear } = memberList();
  const dead = [2, 5, 6, 7];
  for (const number of dead) table.markDead(0, recordOf(number), []);
  hear(2, { records: dead.map((number) => recordOf(number, 2)) });
  expect(counts.verified).toBe(1);
  expect(table.present).toBe(5);
});

test("when a partition ends, a new link compares member lists only after the readmission", () => {
  const offered = { directory: 0, messages: 0 };
  let isHealed = false;
  const departed = ({ from, to, message }) => {
    if (!isHealed || message.type !== "summary" || !(message.set in offered)) return;
    const [sender, receiver] = [from, to].map((address) => world.peers.find((peer) => peer.address === address)!);
    if (!sender.core.isMember(receiver.id)) offered[message.set]++;
  };
  const world = new PeerWorld(1, { network: { latencyMs: [1, 2], departed } }).grow(8);
  world.network.partition([world.addresses.slice(4)]);
  world.run(20_000);
  world.network.heal();
  isHealed = true;
  expect(world.agreesWithin(20_000)).toBe(true);
  // Each set has a summary in a periodic round, but only the messages have one when the link opens.
  expect(offered.directory).toBeLessThan(offered.messages);
});
