/** A peer that has lost all its links is not alone while it lists another one, and it lists a lost one only for a while. */
import { describe, expect, test } from "vitest";
import { createTestNetwork, type Peer, type TestNetwork, type TestPeerOptions } from "../../../../src/index.ts";
import { seededRuns } from "../../../support/seeded.ts";

interface Replicas {
  readonly network: TestNetwork;
  readonly last: Peer;
  readonly others: readonly Peer[];
  /** The `alone` and `dead` events of `last`. */
  readonly events: string[];
  statuses(): string[];
}

interface Layout {
  readonly count: number;
  readonly seeds?: number;
  readonly randomSeed?: number;
  readonly ofLast?: TestPeerOptions;
  readonly ofOthers?: TestPeerOptions;
}

async function replicas({ count, seeds = 1, randomSeed = 1, ofLast, ofOthers }: Layout): Promise<Replicas> {
  const network = await createTestNetwork({ peers: 0, seeds, randomSeed, latencyMs: [1, 20] });
  const add = async (options: TestPeerOptions | undefined): Promise<Peer> => {
    const peer = network.addPeer(options);
    await network.advance(500);
    return peer;
  };
  // The first peer is the relay of those behind NAT.
  const first = ofLast?.dialable === false ? undefined : await add(ofLast);
  const others: Peer[] = [];
  while (others.length < count - 1) others.push(await add(ofOthers));
  const last = first ?? (await add(ofLast));
  await network.advance(40_000);
  const events: string[] = [];
  for (const type of ["alone", "dead"] as const) last.on(type, () => events.push(type));
  const statuses = (): string[] => [...new Set(last.peers().flatMap(({ isSelf, status }) => (isSelf ? [] : status)))];
  return { network, last, others, events, statuses };
}

function outcomeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => "ok",
    ({ code }) => code,
  );
}

const publishers: Record<string, (peer: Peer, text: string) => Promise<unknown>> = {
  publish: (peer, text) => peer.publish("orders", text),
  "publish without retention": (peer, text) => peer.publish("orders", text, { retain: false }),
  "publish without an ack": (peer, text) => peer.publish("orders", text, { ack: false }),
  enqueue: async (peer, text) => (await peer.enqueue("orders", text)).sent,
  "enqueue without retention": async (peer, text) => (await peer.enqueue("orders", text, { retain: false })).sent,
};

describe.each([
  [2, 20_000, 4_500],
  [2, 20_000, 18_000],
  [3, 60_000, 50_000],
  [3, 0, 20_000],
])("of %i replicas with a maxPauseMs of %i, all but one pause for %i ms", (count, maxPauseMs, pauseMs) => {
  test.each(Object.entries(publishers))("%s reaches them, and fails only after its timeout", async (_, publish) => {
    const { network, last, others, events } = await replicas({ count, ofOthers: { maxPauseMs } });
    const received = others.map((): string[] => []);
    for (const [index, other] of others.entries()) other.listen("orders", (one) => received[index]!.push(one.text()));
    await network.advance(1_000);
    const sent = Array.from({ length: pauseMs / 500 }, (_none, index) => `order ${index}`);
    const calls: Promise<string>[] = [];
    for (const other of others) network.freeze(other);
    for (const text of sent) {
      calls.push(outcomeOf(publish(last, text)));
      await network.advance(500);
    }
    expect(last.isAlone).toBe(false);
    for (const other of others) network.thaw(other);
    await network.advance(20_000);
    const outcomes = await Promise.all(calls);
    expect(outcomes.filter((one) => one !== "ok" && one !== "timeout")).toEqual([]);
    expect(outcomes.slice(-5)).toEqual(Array(5).fill("ok"));
    expect([received, events]).toEqual([others.map(() => sent), []]);
  });

  test("a new subscription is ready only when they know of it", async () => {
    const { network, last, others } = await replicas({ count, ofOthers: { maxPauseMs } });
    for (const other of others) network.freeze(other);
    await network.advance(pauseMs - 500);
    let isReady = false;
    const ready = last.subscribe("prices").ready();
    void ready.then(() => (isReady = true));
    await network.advance(500);
    expect(isReady).toBe(false);
    for (const other of others) network.thaw(other);
    await network.advance(15_000);
    expect(isReady).toBe(true);
  });
});

test("the calls that wait for a paused peer end when it dies, and later ones find this peer alone", async () => {
  const { network, last, others, events } = await replicas({ count: 2, ofOthers: { maxPauseMs: 20_000 } });
  others[0]!.listen("orders", () => {});
  await network.advance(1_000);
  network.freeze(others[0]!);
  await network.advance(10_000);
  const waiting = [
    last.publish("orders", ""),
    last.publish("orders", "", { retain: false }),
    last.subscribe("prices").ready(),
  ].map(outcomeOf);
  await network.advance(100);
  network.crash(others[0]!);
  await network.advance(4_000);
  expect(events).toEqual(["dead", "alone"]);
  const later = outcomeOf(last.publish("orders", ""));
  await network.advance(10);
  expect(await Promise.all([...waiting, later])).toEqual(["timeout", "ok", "ok", "alone"]);
});

describe.each<[string, Layout]>([
  ["3 replicas", { count: 3 }],
  ["5 replicas with 3 seeds", { count: 5, seeds: 3 }],
  ["14 replicas", { count: 14 }],
  ["4 replicas, behind NAT,", { count: 4, ofLast: { dialable: false } }],
  ["4 replicas, the relay of the others,", { count: 4, ofOthers: { dialable: false } }],
])("the last of %s whose seed answers", (_name, layout) => {
  for (const fault of ["frozen", "cut off"]) {
    seededRuns(`declares the others dead within 35 s if they are ${fault}`, 1, async (randomSeed) => {
      const { network, last, others, statuses } = await replicas({ ...layout, randomSeed });
      for (const other of others) {
        if (fault === "frozen") network.freeze(other);
        else network.cut(last, other);
      }
      await network.advance(35_000);
      expect([statuses(), last.isAlone]).toEqual([["dead"], true]);
    });
  }
});

test("the last replica waits for the pause that the others have declared, and no longer", async () => {
  const { network, others, statuses } = await replicas({ count: 3, ofOthers: { maxPauseMs: 60_000 } });
  for (const other of others) network.freeze(other);
  await network.advance(60_000);
  expect(statuses()).toEqual(["suspect"]);
  await network.advance(15_000);
  expect(statuses()).toEqual(["dead"]);
});

test.each([0, 20_000])("a replica that loses its seed %i ms after its peers only suspects them", async (afterMs) => {
  const { network, last, others, events, statuses } = await replicas({ count: 3 });
  for (const other of others) network.cut(last, other);
  await network.advance(afterMs);
  network.partition([last]);
  await network.advance(100_000 - afterMs);
  expect(statuses()).toEqual(["suspect"]);
  network.heal();
  await network.advance(40_000);
  expect([statuses(), events]).toEqual([["alive"], []]);
});

describe.each([2, 3, 5])("among %i replicas, one behind NAT with maxPauseMs", (count) => {
  const ofLast = { dialable: false, maxPauseMs: 40_000 };

  seededRuns("is not declared dead during its pause, and gets its messages afterwards", 1, async (randomSeed) => {
    const { network, last, others } = await replicas({ count, randomSeed, ofLast });
    const [dead, got] = [[], []];
    for (const peer of others) peer.on("dead", () => dead.push(network.now));
    last.listen("orders", (message) => got.push(message.text()));
    await network.advance(1_000);
    network.freeze(last);
    await network.advance(30_000);
    void outcomeOf(others[0].publish("orders", "tea", { retain: false }));
    await network.advance(8_000);
    network.thaw(last);
    await network.advance(30_000);
    await network.close();
    expect([dead, got]).toEqual([[], ["tea"]]);
  });

  seededRuns("is declared dead promptly if it is killed during its pause", 1, async (randomSeed) => {
    const { network, last, others } = await replicas({ count, randomSeed, ofLast });
    const dead = [];
    for (const peer of others) peer.on("dead", () => dead.push(peer.id));
    network.freeze(last);
    await network.advance(20_000);
    expect(dead).toEqual([]);
    network.crash(last);
    await network.advance(5_000);
    await network.close();
    expect(dead).toHaveLength(count - 1);
  });
});

test.each([true, false])("a peer that is cut off reports no success with ack: false and retain: %s", async (retain) => {
  const { network, last, others } = await replicas({ count: 3, seeds: 0 });
  for (const other of others) other.listen("orders", () => {});
  await network.advance(1_000);
  network.partition([last], others);
  await network.advance(20_000);
  const outcome = await network.until(outcomeOf(last.publish("orders", "tea", { ack: false, retain })));
  await network.close();
  expect(outcome).toBe("timeout");
});
