import { expect, test } from "vitest";
import { peerDefaults } from "../../../../src/protocol/core/config.ts";
import { History } from "../../../../src/protocol/core/history/history.ts";
import { Sequencer } from "../../../../src/protocol/core/history/sequencer.ts";
import { Timers } from "../../../../src/protocol/core/timing/timers.ts";
import { ScenarioRun } from "../../../../src/sim/scenario/run.ts";
import { at, scenario } from "../../../../src/sim/scenario/scenario.ts";
import { batch, idOf } from "../../../support/numbered.ts";
import { settled, upTo } from "../fanout/streams.ts";

test.each([
  [3, 0],
  [8, 0],
  [8, 40],
])(
  "a burst that outruns links and histories reaches all of %i peers (direct fan-out up to %i)",
  (peers, straightPeersMax) => {
    const run = new ScenarioRun(
      scenario({
        peers,
        forMs: 12_000,
        network: { latency: { kind: "constant", ms: 1 }, lossRate: 0, bandwidth: { linkBytesPerS: 20_000_000 } },
        workload: { everyMs: 0, bytes: 0, from: "one" },
        config: { history: { retainedPerOriginMax: 20, reorderMax: 32 }, broadcast: { straightPeersMax } },
        steps: [
          at(10_000, { do: "slow", who: { peers: [2] }, msPerInput: 2, forMs: 1_500 }),
          at(10_000, { do: "publish", who: { peers: [1] }, messages: 300, bytes: 40_000 }),
        ],
      }),
    );
    run.toEnd();
    expect(run.report().violations).toEqual([]);
    for (const { core } of run.processes.slice(1)) expect(core.counters).toMatchObject({ delivered: 300, gaps: 0 });
  },
);

test("the reserve of evicted batches is limited in bytes and time, and is not offered to newer processes", () => {
  const timers = new Timers();
  const history = new History({ ...peerDefaults.history, retainedPerOriginMax: 2, retainedMaxBytes: 110_000 }, timers);
  for (let seq = 1; seq <= 20; seq++) {
    const one = batch(1, 1, seq, 10_000);
    history.add(0, one, 1, 0);
    history.announced(0, one);
  }
  expect(history.offered(idOf(1), 1, { epoch: 0, since: 1 })).toEqual([14, 20]);
  expect(history.offered(idOf(1), 1, { epoch: 1, since: 1 })).toEqual([19, 20]);
  history.wake(timers.next);
  expect(history.offered(idOf(1), 1, { epoch: 0, since: 1 })).toEqual([19, 20]);
});

test("an overtaken batch that is evicted before it can be announced can still be fetched", () => {
  const history = new History({ ...peerDefaults.history, retainedPerOriginMax: 4 });
  const add = (seq: number) => history.add(seq, batch(1, 1, seq), 1, "origin");
  add(1);
  history.announced(1, batch(1, 1, 1));
  for (let seq = 3; seq <= 6; seq++) add(seq);
  history.add(7, batch(1, 1, 2), 1, "origin");
  history.announced(7, batch(1, 1, 2));
  expect(history.offered(idOf(1), 1, { epoch: 0, since: 0 })).toEqual([1, 6]);
});

test("messages behind a recent hole may exceed the limit, and are released in slices and in order", () => {
  const config = { ...peerDefaults.history, reorderMax: 8 };
  const [history, timers] = [new History(config), new Timers()];
  const seqs: number[] = [];
  const sequencer = new Sequencer(
    config,
    history,
    { ordered: ({ seq }) => seqs.push(seq), giveUp: () => expect.unreachable() },
    timers,
  );
  const all = Array.from({ length: 30 }, (_, i) => i + 1);
  for (const seq of [...all.slice(1, -1), 1, 30]) {
    history.add(0, batch(1, 1, seq), 1, 0);
    sequencer.arrived(0, batch(1, 1, seq));
  }
  expect([seqs.length, sequencer.hasReleased(batch(1, 1, 10))]).toEqual([9, false]);
  while (timers.get("release-slice").isOn) timers.run(timers.next);
  expect(seqs).toEqual(all);
});

test("a burst behind a recent hole does not evict a quiet publisher's messages", () => {
  const config = { ...peerDefaults.history, reorderMax: 8 };
  const history = new History(config);
  const seqs: number[] = [];
  const sequencer = new Sequencer(
    config,
    history,
    { ordered: ({ seq }) => seqs.push(seq), giveUp: () => expect.unreachable() },
    new Timers(),
  );
  const arrive = (now: number, origin: number, seq: number) => {
    history.add(now, batch(origin, 1, seq), 1, 0);
    sequencer.arrived(now, batch(origin, 1, seq));
  };
  arrive(0, 1, 2);
  for (let seq = 2; seq <= 30; seq++) arrive(11_000, 2, seq);
  arrive(12_000, 1, 1);
  expect(seqs).toEqual([1, 2]);
});

test.each([3, 8, 16])("one of %i peers, stopped for 10 s, also gets what was evicted meanwhile", async (peers) => {
  const { world, publisher, reader } = await settled(peers, { history: { retainedPerOriginMax: 100 } });
  const { got, gaps } = world.read(reader);
  await world.stream(publisher, 50, 20);
  world.network.suspend(reader.address);
  await world.stream(publisher, 500, 20);
  world.network.resume(reader.address);
  await world.stream(publisher, 50, 20);
  await world.run(5_000);
  expect([got, gaps]).toEqual([upTo(600), []]);
});
