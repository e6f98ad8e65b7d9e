import { expect, test } from "vitest";
import { peerDefaults } from "../../../../src/protocol/core/config.ts";
import { History } from "../../../../src/protocol/core/history/history.ts";
import { type IsComing, noTree, RepairFetcher } from "../../../../src/protocol/core/history/repair-fetcher.ts";
import { Sequencer } from "../../../../src/protocol/core/history/sequencer.ts";
import { type Neighbor, parsePeerId } from "../../../../src/protocol/core/model/identity.ts";
import { createTiming } from "../../../../src/protocol/core/timing/timing.ts";
import { batch, idOf } from "../../../support/numbered.ts";

test("another neighbor is asked immediately when the first no longer retains a message", () => {
  const fetch = new RepairFetcher(new History(peerDefaults.history), createTiming());
  const life = { origin: parsePeerId("ab".repeat(16))!, epoch: 1 };
  const [first, second] = [1, 2].map((link) => ({ link }) as Neighbor);
  for (const neighbor of [first!, second!]) fetch.add(0, neighbor, life, [3, 4], noTree, 0);
  expect(fetch.takeDue(0).map(({ neighbor, seqs }) => [neighbor, seqs])).toEqual([[first, [3, 4]]]);
  fetch.onInventory(1, second!, life, [4, 9]);
  expect(fetch.takeDue(1)).toEqual([]);
  fetch.onInventory(2, first!, life, [5, 9]);
  expect(fetch.takeDue(2).map(({ neighbor, seqs }) => [neighbor, seqs])).toEqual([[second, [3, 4]]]);
});

/** A peer that counts as overloaded, as one does whose replies are late because it loses packets. */
function lossyPeer(isComing?: IsComing) {
  const timing = createTiming();
  const fetch = new RepairFetcher(new History(peerDefaults.history), timing, isComing);
  timing.load.penalize(0);
  return {
    offer(link, seq, tree = noTree, forMs = 0) {
      fetch.add(0, { link, contact: { id: idOf(10) } }, { origin: idOf(1), epoch: 1 }, [seq, seq], tree, forMs);
    },
    backlogMs: () => fetch.backlogMs,
    /** The requests of the first two seconds, with their times. */
    requests: () =>
      Array.from({ length: 40 }, (_, step) => 50 * step).flatMap((now) =>
        fetch.takeDue(now).map(({ neighbor, seqs }) => [now, neighbor.link, seqs[0]]),
      ),
  };
}

test("after a request has timed out, a batch that no tree carries does not wait for the backlog of the trees", () => {
  const { offer, requests, backlogMs } = lossyPeer();
  offer("a", 1);
  offer("b", 1);
  offer("c", 2, idOf(1), 300);
  expect(backlogMs()).toBe(2_000);
  expect(requests()).toEqual([
    [0, "a", 1],
    [1_600, "b", 1],
  ]);
});

test("the request for a hole stops waiting for an overloaded tree once too many messages wait behind it", () => {
  const [config, timing] = [{ ...peerDefaults.history, reorderMax: 4 }, createTiming()];
  const history = new History(config);
  const fetch = new RepairFetcher(history, timing);
  const owner = {
    ordered: expect.unreachable,
    giveUp: expect.unreachable,
    requestHoles: fetch.requestHoles.bind(fetch),
  };
  const sequencer = new Sequencer(config, history, owner, timing.timers);
  timing.load.penalize(0);
  // Nothing waits for 9, which is probably still on its tree.
  for (const seq of [1, 9]) fetch.add(0, { link: "a" }, batch(1, 1, seq), [seq, seq], idOf(1), fetch.waitMs);
  const requested = [2, 3, 4, 5, 6].map((seq) => {
    history.add(0, batch(1, 1, seq), 1, 0);
    sequencer.arrived(0, batch(1, 1, seq));
    return fetch.takeDue(0).flatMap(({ seqs }) => seqs);
  });
  expect(requested).toEqual([[], [], [], [], [1, 1]]);
});

test("an offered batch waits 300 ms for a quiet link to its publisher, also under overload", () => {
  const { offer, requests } = lossyPeer((_id, knownSince) => knownSince !== undefined);
  offer("a", 1);
  expect(requests()).toEqual([[300, "a", 1]]);
});

test("an offered batch is not requested while the link to its publisher keeps delivering", () => {
  const { offer, requests } = lossyPeer(() => true);
  offer("a", 1);
  expect(requests()).toEqual([]);
});

const batchBytes = 100_000;

/** Two neighbors that offer messages of publishers 1 and 2. Bulk data keeps arriving from both. */
function scene() {
  const history = new History(peerDefaults.history);
  const fetch = new RepairFetcher(history, createTiming(), undefined, () => Number.POSITIVE_INFINITY);
  const [a, b] = ["a", "b"].map((link, index) => ({ link, contact: { id: idOf(10 + index) } }));
  return {
    a,
    b,
    fetch,
    offer: (now, from, publisher, ...seqs) =>
      fetch.add(now, from, { origin: idOf(publisher), epoch: 1 }, seqs, noTree, 0),
    send: (now, from, publisher, first, last = first) => {
      for (let seq = first; seq <= last; seq++) {
        const one = batch(publisher, 1, seq, batchBytes);
        history.add(now, one, 1, 0);
        fetch.arrived(now, from, one);
      }
    },
    requests: (now) => fetch.takeDue(now).map(({ neighbor, seqs }) => [neighbor.link, ...seqs]),
  };
}

test("a neighbor that gets 2 MiB ahead is also asked for the messages requested from a slower one", () => {
  const { a, b, offer, send, requests } = scene();
  offer(0, a, 1, 1, 5);
  offer(0, b, 1, 1, 500);
  expect(requests(0)).toEqual([
    ["a", 1, 5],
    ["b", 6, 500],
  ]);
  send(1, a, 1, 1);
  send(1, b, 1, 6, 25);
  expect(requests(1)).toEqual([]);
  send(2, b, 1, 26);
  expect(requests(2)).toEqual([["b", 2, 5]]);
});

test("a request is not moved to a faster neighbor that does not offer those messages", () => {
  const { a, b, offer, send, requests } = scene();
  offer(0, a, 1, 1, 5);
  offer(0, b, 1, 6, 500);
  expect(requests(0)).toHaveLength(2);
  send(1, b, 1, 6, 100);
  expect(requests(1)).toEqual([]);
});

/** `a` is asked for publisher 1 and `b` for publisher 2. `b` sends 3 MB, and `a` this many batches. */
function race(countOfA) {
  const all = scene();
  const { a, b, offer, send, requests } = all;
  offer(0, a, 1, 1, 50);
  offer(0, b, 1, 1, 50);
  offer(0, b, 2, 1, 500);
  expect(requests(0)).toEqual([
    ["a", 1, 50],
    ["b", 1, 500],
  ]);
  send(300, a, 1, 1, countOfA);
  send(300, b, 2, 1, 30);
  return all;
}

test("a request moves from a slow neighbor to one that sends another publisher's messages much faster", () => {
  const { a, b, offer, requests } = race(1);
  expect(requests(400)).toEqual([["b", 2, 50]]);
  // The slow neighbor is now idle, and still comes last.
  for (const neighbor of [a, b]) offer(401, neighbor, 3, 1, 1);
  expect(requests(401)).toEqual([["b", 1, 1]]);
});

test("neighbors of similar speed keep their requests, so that a slow downlink carries no duplicates", () => {
  expect(race(10).requests(400)).toEqual([]);
});

test("a request to a neighbor that is known to be slow moves as soon as the faster one offers its messages", () => {
  const { a, b, offer, requests } = race(1);
  requests(400);
  offer(401, a, 3, 1, 1);
  expect(requests(401)).toEqual([["a", 1, 1]]);
  offer(402, b, 3, 1, 1);
  expect(requests(402)).toEqual([["b", 1, 1]]);
});

test("duplicates from a neighbor whose request has moved cause rate-limited cancellations", () => {
  const { a, b, fetch, requests } = race(1);
  expect(fetch.takeCancellation(399, a)).toBe(false);
  requests(400);
  expect([400, 401, 450].map((now) => fetch.takeCancellation(now, a))).toEqual([true, false, true]);
  expect(fetch.takeCancellation(450, b)).toBe(false);
});

test("neighbors of similar speed keep their parts of one publisher's backlog", () => {
  const { a, b, offer, send, requests } = scene();
  offer(0, a, 1, 1, 250);
  offer(0, b, 1, 1, 500);
  expect(requests(0)).toHaveLength(2);
  send(1, a, 1, 1, 30);
  send(1, b, 1, 251, 300);
  expect(requests(1)).toEqual([]);
});
