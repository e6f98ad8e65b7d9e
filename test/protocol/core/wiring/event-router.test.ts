import { expect, test } from "vitest";
import { type PeerTuning, peerConfig } from "../../../../src/protocol/core/config.ts";
import { joinAddress } from "../../../../src/protocol/core/model/address.ts";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { Components, type PeerEffects } from "../../../../src/protocol/core/wiring/components.ts";
import { EventRouter } from "../../../../src/protocol/core/wiring/event-router.ts";
import { virtualClassicSide } from "../../../../src/sim/classic-side.ts";
import { batch, idOf } from "../../../support/numbered.ts";

test("events come out in their order, each followed by its consequences", () => {
  const consequences: Record<string, string[]> = { a: ["a1", "a2", "a3"], a2: ["a2x"], c: ["c1"] };
  const { parts, router } = scene();
  const taken: string[] = [];
  const emit = (name: string) =>
    parts.outbox.push({
      type: "held-collected",
      end() {
        taken.push(name);
        for (const next of consequences[name] ?? []) emit(next);
      },
    });
  for (const name of ["a", "b", "c"]) emit(name);
  router.drain(0);
  expect(taken).toEqual(["a", "a1", "a2", "a2x", "a3", "b", "c", "c1"]);
});

/** The parts of one peer without links. `told`: the numbers and gaps that its application gets. */
function scene(tuning: PeerTuning = {}, effects: Partial<PeerEffects> = {}) {
  const told: (number | string)[] = [];
  const self = { contact: { id: idOf(9), address: joinAddress("10.0.0.9", 5000)! }, epoch: 1, network: "test" };
  const unused = () => expect.unreachable();
  const parts = new Components(self, peerConfig(tuning), virtualClassicSide, seededRandom(1), {
    ...{ dial: unused, send: unused, end: unused, close: unused, arrived() {} },
    notify: (event) => told.push(event.type === "gap" ? `gap ${event.first}` : event.type),
    ordered: ({ seq }) => told.push(seq),
    ...effects,
  });
  const router = new EventRouter(parts);
  const arrive = (now: number, seq: number): void => {
    parts.outbox.push({ type: "fanout-received", batch: batch(1, 1, seq), ageMs: 0, isForAll: true });
    router.drain(now);
  };
  return { parts, router, told, arrive };
}

test("holes that are given up together are each reported in order, after the component has returned", () => {
  const { parts, router, told, arrive } = scene();
  for (const seq of [2, 4]) arrive(0, seq);
  parts.gaps.giveUp(0, batch(1, 1, 1), [1, 1, 3, 3]);
  expect(told).toEqual([]);
  router.drain(0);
  expect(told).toEqual(["gap 1", 2, "gap 3", 4]);
});

test("when too many messages are buffered, only as many holes as necessary are skipped", () => {
  const { told, arrive } = scene({ history: { reorderMax: 4, retainedPerOriginMax: 1 } });
  for (const seq of [2, 4, 6, 8, 10, 12]) arrive(0, seq);
  expect(told).toEqual([]);
  arrive(60_000, 14);
  expect(told).toEqual(["gap 1", 2, "gap 3", 4]);
});

test("no hole is skipped for waiting messages that the history retains anyway", () => {
  const { parts, told, arrive } = scene({ history: { reorderMax: 4, retainedPerOriginMax: 10 } });
  // Each hole has 14 messages behind it, of which 4 are evicted. Released ones no longer count.
  for (const hole of [1, 16, 31]) {
    for (let seq = hole + 1; seq <= hole + 14; seq++) arrive(hole * 20_000 + (seq > hole + 1 ? 11_000 : 0), seq);
    arrive(hole * 20_000 + 11_000, hole);
    for (let slice = 0; slice < 4; slice++) parts.sequencer.timeout(hole * 20_000 + 11_001);
  }
  expect(told).toEqual(Array.from({ length: 45 }, (_, index) => index + 1));
});

test("a cycle of events is cut and reported, even if it branches, and other events are still handled", () => {
  const reports: string[] = [];
  const [simulated, hosted] = [scene(), scene({}, { brokenInvariant: (text) => reports.push(text) })];
  for (const { parts } of [simulated, hosted]) {
    const cyclic = { type: "held-collected", end: (): void => void parts.outbox.push(cyclic, cyclic) } as const;
    parts.outbox.push(cyclic);
  }
  expect(() => simulated.arrive(0, 1)).toThrow(/broken invariant: .*endless loop/);
  hosted.arrive(0, 1);
  expect([hosted.told, reports]).toEqual([[1], [expect.stringContaining("held-collected")]]);
});
