/** A batch that has left the history must not stay in memory, whichever limit has removed it. */
import { setImmediate as turn } from "node:timers/promises";
import { expect, test } from "vitest";
import { peerDefaults } from "../../../../src/protocol/core/config.ts";
import { History } from "../../../../src/protocol/core/history/history.ts";
import { collectGarbage } from "../../../support/memory.ts";
import { batch } from "../../../support/numbered.ts";

const retained = 100;
const limits = {
  "the limit per origin": { retainedPerOriginMax: retained },
  "its age": { retainedMaxAgeMs: retained },
  "the limit for all origins": { retainedMax: retained },
};

function addAll(history, from, to) {
  const added = [];
  for (let seq = from; seq <= to; seq++) {
    const one = batch(1, 1, seq);
    added.push(new WeakRef(one));
    history.add(seq, one, 1, 0);
    history.wake(seq);
  }
  return added;
}

async function countInMemory(references) {
  // A `WeakRef` keeps its target until the current task ends.
  await turn();
  collectGarbage();
  return references.filter((one) => one.deref() !== undefined).length;
}

test.each(Object.keys(limits))("a batch that is dropped because of %s is freed", async (limit) => {
  const history = new History({ ...peerDefaults.history, ...limits[limit] });
  const added = addAll(history, 1, 5_000);
  expect(await countInMemory(added.slice(0, -2 * retained))).toBe(0);
  expect(history.size).toBeGreaterThanOrEqual(retained);
});

test("dropped batches are freed after a burst of many origins has filled the history", async () => {
  const history = new History({ ...peerDefaults.history, retainedMax: 3 * retained, retainedMaxAgeMs: retained });
  for (let seq = 1; seq <= 1_000; seq++) history.add(0, batch(2 + (seq % 5), 1, Math.ceil(seq / 5)), 1, 0);
  const added = addAll(history, 1, 5_000);
  expect(await countInMemory(added.slice(0, -2 * retained))).toBe(0);
  expect(history.size).toBeGreaterThanOrEqual(retained);
});

test("forgotten epochs are freed even if no neighbor asks for digests", async () => {
  const history = new History({ ...peerDefaults.history, originsMax: 10 });
  const epochs = Array.from({ length: 100 }, (_, origin) => {
    const one = batch(origin, 0, 1);
    history.add(0, one, 1, 0);
    return new WeakRef(history.epochsOf(one.origin)[0]);
  });
  expect(await countInMemory(epochs)).toBe(10);
  expect(history.size).toBe(10);
});
