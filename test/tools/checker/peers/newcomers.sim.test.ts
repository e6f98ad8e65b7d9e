/** The checker's handoffs and shared addresses: the plans that have them, and the bugs that they must reveal. */
import { afterEach, expect, test, vi } from "vitest";
import { UnclaimedMessages } from "../../../../src/peer/api/subscribe/unclaimed-messages.ts";
import { DuplicateAddresses } from "../../../../src/protocol/core/directory/duplicate-addresses.ts";
import { drawPlan } from "../../../../tools/checker/common/draw-plan.ts";
import { withDrawnHandoffs } from "../../../../tools/checker/common/handoffs.ts";
import type { Plan, Slot } from "../../../../tools/checker/common/plan.ts";
import {
  hasSharedAddress,
  noFalseAddressReport,
  withDrawnSharedAddress,
} from "../../../../tools/checker/common/shared-addresses.ts";
import { simulatePeers } from "../../../../tools/checker/common/virtual-cluster.ts";

afterEach(() => void vi.restoreAllMocks());

function planOf(...slots: Partial<Slot>[]): Plan {
  const started = slots.map((slot, index) => ({ concurrency: 0, startMs: 2_000 * index, ...slot }));
  return { randomSeed: 1, latencyMaxMs: 5, seeds: 0, contacts: 1, slots: started, steps: [] };
}

const violated = async (plan: Plan) => [
  ...new Set((await simulatePeers(plan)).violations.map(({ promise }) => promise)),
];

test("only seeds from 100,000 on have handoffs and shared addresses", () => {
  const plansFrom = (first: number) => Array.from({ length: 200 }, (_, index) => drawPlan(first + index));
  for (const plan of plansFrom(1)) expect(withDrawnSharedAddress(withDrawnHandoffs(plan))).toBe(plan);
  const plans = plansFrom(100_000).map((plan) => withDrawnSharedAddress(withDrawnHandoffs(plan)));
  const delays = plans.flatMap(({ slots }) => slots.flatMap(({ handoff }) => (handoff ? [handoff.listenMs] : [])));
  expect(new Set(delays)).toEqual(new Set([0, 300, 10_000, undefined]));
  const kinds = plans.filter(hasSharedAddress).map(({ slots }) => `${slots[1]!.advertises} ${slots[1]!.isBehindNat}`);
  expect(new Set(kinds).size).toBe(3);
});

test.each([
  ["before its listener exists", { listenMs: 300 }, "keep"],
  ["without a report, at a process that never listens", {}, "end"],
] as const)("it is a violation if a handoff is dropped %s", async (_how, listening, method) => {
  const plan = planOf({ handoff: { messages: 1, listenMs: 0 } }, { handoff: { messages: 1, ...listening } });
  const drained = { ...plan, steps: [{ atMs: 5_000, slot: 1, do: "drain", downMs: 0 } as const] };
  expect(await violated(drained)).toEqual([]);
  vi.spyOn(UnclaimedMessages.prototype, method).mockImplementation(() => {});
  expect(await violated(drained)).toEqual(["acknowledged means delivered"]);
});

test("it is a violation if a handoff whose listener has ended reaches the next one", async () => {
  const plan = planOf(
    { handoff: { messages: 1, listenMs: 0 } },
    { handoff: { messages: 1, listenMs: 300, hadListener: true } },
  );
  expect(await violated(plan)).toEqual([]);
  vi.spyOn(UnclaimedMessages.prototype, "onReaderEnded").mockImplementation(() => {});
  expect(await violated(plan)).toEqual(["no late delivery"]);
});

test.each([
  ["containers", planOf({ advertises: "private" }, { advertises: "private" })],
  ["a copied address", planOf({}, {}, { advertises: 1 })],
])("it is a violation if nobody reports %s", async (_what, plan) => {
  expect(await violated(plan)).toEqual([]);
  vi.spyOn(DuplicateAddresses.prototype, "onRecord").mockImplementation(() => {});
  expect(await violated(plan)).toEqual(["shared addresses are named"]);
});

test("it is a violation if peers behind different NATs are reported", async () => {
  const hidden = { advertises: "private", isBehindNat: true } as const;
  const plan = planOf({}, hidden, hidden);
  expect(await violated(plan)).toEqual([]);
  const { history } = await simulatePeers(plan);
  const ids = history.processes.slice(1).map(({ started }) => started!.name.slice(0, 8));
  const line = { at: history.last.at, peer: 1, event: "duplicate-address", ids } as const;
  history.add(line);
  expect([...noFalseAddressReport(history)]).toHaveLength(1);
});
