/** A stopped peer must not make the others keep a stream in memory. `bench recovery` measures real processes. */
import { setImmediate as turn } from "node:timers/promises";
import { expect, test } from "vitest";
import { PeerWorld } from "../../../support/core/peer-world.ts";
import { collectGarbage } from "../../../support/memory.ts";

const retained = 100;

test.each([
  ["direct fan-out", {}],
  ["trees", { straightPeersMax: 0 }],
])("with %s, the running peers free the batches that a stopped peer has missed", async (_how, broadcast) => {
  const world = new PeerWorld(1, { tuning: { broadcast, history: { retainedPerOriginMax: retained } } }).grow(5);
  const [stopped, ...running] = world.peers;
  const stream = (forMs) => {
    for (const end = world.now + forMs; world.now < end; world.run(25)) world.publish(running[0]);
  };
  stream(2_000);
  stopped.process.freeze();
  const batches = [];
  for (const { effects } of running) effects.arrived = (batch) => batches.push(new WeakRef(batch));
  stream(15_000);
  const missed = [...batches];
  // Evicted batches are kept for a while, in case the peer resumes soon.
  stream(20_000);
  // The recorded `published` events refer to their batches.
  running[0].events.length = 0;
  // A `WeakRef` keeps its target until the current task ends.
  await turn();
  collectGarbage();
  expect(missed.length).toBeGreaterThan(5 * retained * running.length);
  expect(missed.filter((one) => one.deref() !== undefined).length).toBe(0);
  expect(batches.at(-1).deref(), "a retained batch").toBeDefined();
  expect(running[1].ordered.length).toBeGreaterThan(10 * retained);
});
