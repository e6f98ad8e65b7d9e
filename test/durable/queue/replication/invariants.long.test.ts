/** Each test plants a bug in the replication, and expects the invariant that it breaks. */
import { expect, onTestFinished, test, vi } from "vitest";
import { Group } from "../../../../src/durable/queue/group/group.ts";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { Log } from "../../../../src/durable/queue/replication/log.ts";
import { linkedPeers } from "../../../support/api/loopback.ts";
import { machines } from "../support/machines.ts";
import { hooksOf } from "../support/world.ts";

/** Three voters and one confirmed job. Their broken invariants are collected, and do not fail the simulation. */
async function voters() {
  const world = await machines("abc");
  const reported: string[] = [];
  for (const peer of world.peersOf("abc"))
    Object.assign(hooksOf(peer).schedule.runner, { brokenInvariant: (text) => reported.push(text) });
  const id = await world.add("a");
  await world.network.advance(1_000);
  expect(reported).toEqual([]);
  return { ...world, id, reported };
}

/** Makes every leader send what `change` returns, in place of an `append` that ends with a mark. */
function corruptAppends(change): void {
  const { call } = Group.prototype;
  const spy = vi.spyOn(Group.prototype, "call").mockImplementation(function (this: Group, to, request) {
    const mark = request.records?.at(-1);
    return call.call(this, to, mark?.type === "mark" ? { ...request, ...change(mark, this.self) } : request);
  });
  onTestFinished(() => spy.mockRestore());
}

const history = (term: number, position: number, leader = "") => ({
  type: "history",
  spans: [{ term, leader, position, confirmed: 0 }],
});
const overconfident = (mark) => ({ records: [{ ...mark, confirmed: mark.position + 1 }] });

test.each([
  ["only in the term of its last vote", ({ term }) => ({ records: [{ type: "vote", term: term + 1, leader: "" }] })],
  ["no term that is later than its vote", ({ term }) => ({ records: [history(term + 1, 1)] })],
  ["nor a standby has a position", () => ({ isStandby: true })],
  ["never falls within a session", () => ({ position: 1 })],
  ["keeps the changes that a majority has confirmed", ({ term }, leader) => ({ records: [history(term, 1, leader)] })],
  ["the term and the position of its request", (mark) => ({ position: mark.position + 1 })],
  ["no confirmation beyond its position", overconfident],
  ["ends at the position that it acknowledges", (mark) => ({ records: [history(mark.term, 1_000), mark] })],
])("a follower reports a leader's bug: %s", async (invariant, change) => {
  const { network, crash, add, reported } = await voters();
  // The list became binding within the first term, so only a later term is decided wholly by majorities.
  await crash("a");
  corruptAppends(change);
  add("b").catch(() => {});
  await network.advance(20);
  expect(reported[0]).toContain(invariant);
});

test("the log reports a position that no published record has", async () => {
  const { network, add, reported } = await voters();
  const { write } = Log.prototype;
  const spy = vi.spyOn(Log.prototype, "write").mockImplementationOnce(function (this: Log, record) {
    Object.assign(this, { position: this.position + 1 });
    return write.call(this, record);
  });
  onTestFinished(() => spy.mockRestore());
  add("a").catch(() => {});
  await network.advance(20);
  expect(reported[0]).toContain("each record is published once");
});

test("a real peer warns once of a broken invariant, and its queue keeps running", async () => {
  const peers = await linkedPeers(2);
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  const [queue] = await Promise.all(peers.map((peer) => openQueue(peer, "mail", { store: true })));
  corruptAppends(overconfident);
  for (const payload of "ab") await queue.add(payload);
  const bugs = warn.mock.calls.map(([message]) => String(message)).filter((text) => text.includes("invariant"));
  expect(bugs).toEqual([expect.stringContaining("a copy knows no confirmation beyond its position")]);
  for (const peer of peers) peer.on("storage", () => {});
});
