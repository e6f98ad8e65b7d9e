/** Under load, gossip takes fewer frames and maintenance takes fewer wakeups. */

import { expect, test } from "vitest";
import { AntiEntropy } from "../../../../src/protocol/core/anti-entropy/anti-entropy.ts";
import { noDigests } from "../../../../src/protocol/core/anti-entropy/digest-index.ts";
import { InitialSync } from "../../../../src/protocol/core/anti-entropy/initial-sync.ts";
import { peerDefaults } from "../../../../src/protocol/core/config.ts";
import { DirectoryGossip } from "../../../../src/protocol/core/directory/gossip.ts";
import { Gaps } from "../../../../src/protocol/core/history/gaps.ts";
import { History } from "../../../../src/protocol/core/history/history.ts";
import { Inventory } from "../../../../src/protocol/core/history/inventory.ts";
import { noTree, RepairFetcher } from "../../../../src/protocol/core/history/repair-fetcher.ts";
import { topicsCapability } from "../../../../src/protocol/core/model/message.ts";
import { Plumtree } from "../../../../src/protocol/core/plumtree/plumtree.ts";
import { TopicFeed } from "../../../../src/protocol/core/topics/topic-feed.ts";
import { partIo } from "../../../support/component/context.ts";
import { runUnder } from "../../../support/component/loads.ts";
import { addressOf, batch, idOf, neighborOf } from "../../../support/numbered.ts";

const neighbor = { ...neighborOf(0, 100), capabilities: topicsCapability };
const other = neighborOf(1, 101);

// Each of these starts a component. The function that it returns gives the component one more thing to do.

function joins(io) {
  const news = new DirectoryGossip(50, { present: 16 }, io);
  return (now) =>
    news.spreadRecord(now, { id: idOf(now), address: addressOf(1), tags: {}, secrets: [] }, other, "join");
}

function topicPages(io) {
  const pageOf = (id) => ({ id, version: 1, entries: [] });
  const feed = new TopicFeed({ get: (id) => ({ pages: [pageOf(id)] }) }, io);
  io.timers.add("send-topics", (now) => feed.flush(now, 50));
  feed.neighborUp(neighbor);
  return (now) => feed.spreadPage(now, pageOf(idOf(now)));
}

function broadcastOf(io) {
  const history = new History(peerDefaults.history);
  const fetch = new RepairFetcher(history, io);
  const broadcast = new Plumtree(idOf(0), peerDefaults.broadcast, history, fetch, io);
  for (const one of io.neighbors) broadcast.neighborUp(one);
  return { broadcast, fetch, history };
}

function announcements(io) {
  const { broadcast } = broadcastOf(io);
  let seq = 0;
  return (now) => {
    broadcast.receive(now, other, { type: "gossip", tree: idOf(9), round: 1, batch: batch(9, 1, ++seq) });
    if (seq === 1) broadcast.receive(now, neighbor, { type: "prune", tree: idOf(9) });
  };
}

function fetches(io) {
  const { fetch } = broadcastOf(io);
  return (now) => fetch.add(now, neighbor, { origin: idOf(now + 1), epoch: 1 }, [1, 1], noTree, 300);
}

function antiEntropy(io) {
  const set = { digestsFor: () => noDigests };
  const comparison = new AntiEntropy(2_000, { directory: set, messages: set, entries: set, topics: set }, io);
  comparison.neighborUp(0, neighbor, false);
  return (now) => comparison.markActive(now);
}

function initialSync(io) {
  class EndlessSync extends InitialSync {
    sendStatus({ link }) {
      io.send(link, { type: "distance" });
    }
    advance(distance) {
      return { distance, isWaiting: true };
    }
  }
  const rules = { timer: "send-pulse", distanceMin: 0, distanceMax: Infinity, searchMinMs: 0, searchMaxMs: 0 };
  const sync = new EndlessSync(rules, io.timers, () => false);
  sync.neighborUp(0, neighbor);
  return (now) => sync.heard(now, neighbor, now);
}

/** The frames for one neighbor, from the fifth second of a load on, with an input every `stepMs`. */
function framesOf(components, load, stepMs: number, forMs: number) {
  const { io, neighbors } = partIo();
  neighbors.push(neighbor, other);
  const frames = [];
  let at = 0;
  io.send = (link, { type }) => link === neighbor.link && at >= 5_000 && frames.push({ at, type });
  const inputs = components.map((start) => start(io));
  runUnder(load, io.timers, 0, 5_000 + forMs, (now) => {
    at = now;
    if (now % stepMs === 0) for (const input of inputs) input(now);
  });
  return frames;
}

test.each([
  ["first topic pages", topicPages, "topics"],
  ["announcements", announcements, "ihave"],
  ["fetches", fetches, "want"],
  ["digests", antiEntropy, "summary"],
  ["steps of the initial sync", initialSync, "distance"],
])("under overload, %s share one write per second with the news of joins", (_what, component, type) => {
  const frames = framesOf([joins, component], "overloaded", 130, 30_000).filter(({ at }) => at >= 15_000);
  expect(frames.map((frame) => frame.type)).toEqual(expect.arrayContaining(["news", type]));
  expect(new Set(frames.map(({ at }) => at)).size).toBeLessThanOrEqual(20);
});

test.each([
  ["news", joins],
  ["the steps of the initial sync", initialSync],
])("a busy peer sends %s in less than half as many frames", (_what, component) => {
  const [calm, busy] = ["calm", "busy"].map((load) => framesOf([component], load, 5, 2_000).length);
  expect(busy).toBeGreaterThan(0);
  expect(busy).toBeLessThan(calm / 2);
});

test("the topic pages of 200 peers that start within a second are forwarded in 20 frames", () => {
  expect(framesOf([topicPages], "calm", 5, 1_000)).toHaveLength(20);
});

test("an overloaded peer announces no more often than its neighbors would fetch", () => {
  const frames = framesOf([announcements], "overloaded", 10, 20_000);
  expect(frames.length).toBeGreaterThan(0);
  expect(frames.length).toBeLessThanOrEqual(10);
});

test.each([
  ["a later one has overtaken", "ask"],
  ["a neighbor has listed", "want"],
])("an overloaded peer does not ask for a batch that %s while the trees are equally slow", (_what, type) => {
  const { io, neighbors, sent } = partIo();
  neighbors.push(neighbor);
  const { history, fetch } = broadcastOf(io);
  const gaps = new Gaps(peerDefaults, history, fetch, () => true, io);
  const run = (from, until) => {
    const arrive = (now) => io.delays.tree.arrived(now, { origin: idOf(8), publishedAt: Math.max(0, now - 4_000) });
    runUnder("overloaded", io.timers, from, until, arrive);
    return sent.map(([, message]) => message.type);
  };
  run(0, 5_000);
  if (type === "ask") {
    for (const seq of [1, 3]) history.add(5_000, batch(9, 1, seq), 1, 0);
    gaps.timeout(5_000);
  } else {
    const epochs = [{ origin: idOf(9), epoch: 1, seen: [1, 1], kept: [1, 1] }];
    new Inventory({ history, fetch, gaps }, io).onInventory(5_000, neighbor, { isAll: false, epochs });
  }
  expect(run(5_000, 12_000)).not.toContain(type);
  expect(run(12_000, 25_000)).toContain(type);
});

test.each([
  ["that very record", 2, 0],
  ["an older one", 1, 1],
])("a queued record is sent only if the neighbor may lack it: it has sent %s", (_name, incarnation, count) => {
  const { io } = partIo();
  const sent = [];
  const news = new DirectoryGossip(
    50,
    { present: 16 },
    { ...io, neighbors: [neighbor], send: (link) => sent.push(link) },
  );
  const record = { id: idOf(7), address: addressOf(7), epoch: 1, incarnation: 2, tags: {}, secrets: [] };
  news.spreadRecord(0, record);
  news.onDuplicate(neighbor, { ...record, incarnation });
  news.flush(0);
  expect(sent).toHaveLength(count);
});
