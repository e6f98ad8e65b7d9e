/** The checker itself: its plans, and for each guarantee a bug that it must report. */

import { afterEach, expect, test, vi } from "vitest";
import { DispatchedJob } from "../../../../src/peer/api/calls/jobs/dispatched-job.ts";
import { Isolation } from "../../../../src/peer/api/calls/jobs/isolation.ts";
import { WorkerSlots } from "../../../../src/peer/api/calls/jobs/worker-slots.ts";
import { Request } from "../../../../src/peer/api/calls/requester.ts";
import { CoreEventSink } from "../../../../src/peer/api/core-event-sink.ts";
import { Presence } from "../../../../src/peer/api/maps/views.ts";
import { Peer } from "../../../../src/peer/api/peer.ts";
import { Absence } from "../../../../src/protocol/core/history/absence.ts";
import { FinalSync } from "../../../../src/protocol/core/history/final-sync.ts";
import { Sequencer } from "../../../../src/protocol/core/history/sequencer.ts";
import { broadcastLimits } from "../../../../src/protocol/core/session/lane.ts";
import { drawPlan } from "../../../../tools/checker/common/draw-plan.ts";
import { type Call, isSubscribed, type Plan } from "../../../../tools/checker/common/plan.ts";
import { simulatePeers } from "../../../../tools/checker/common/virtual-cluster.ts";
import { VirtualHost } from "../../../../tools/checker/common/virtual-host.ts";
import { shrinkPlan } from "../../../../tools/checker/shrink.ts";
import { seededRuns } from "../../../support/seeded.ts";

afterEach(() => void vi.restoreAllMocks());

const numbers = Array.from({ length: 200 }, (_none, index) => index + 1);
const callsOf = ({ steps }: Plan) => steps.flatMap((step) => (step.do === "calls" ? step.stages.flat() : []));

seededRuns("random plans keep the guarantees", 3, async (randomSeed) => {
  expect((await simulatePeers(drawPlan(randomSeed))).violations).toEqual([]);
});

test("a plan determines its run, also after a round trip through JSON", async () => {
  const [one, other] = [await simulatePeers(drawPlan(1)), await simulatePeers(JSON.parse(JSON.stringify(drawPlan(1))))];
  expect([other.hash, other.history.lines]).toEqual([one.hash, one.history.lines]);
});

test("an application listens before it records its start", async () => {
  const [listen, record] = [vi.spyOn(Peer.prototype, "listen"), vi.spyOn(VirtualHost.prototype, "record")];
  await simulatePeers({
    randomSeed: 1,
    latencyMaxMs: 1,
    seeds: 0,
    contacts: 1,
    slots: [{ concurrency: 1 }],
    steps: [],
  });
  const started = record.mock.calls.findIndex(([{ event }]) => event === "started");
  expect(listen.mock.invocationCallOrder[0]).toBeLessThan(record.mock.invocationCallOrder[started]);
});

test("most plans have up to four peers, half have no seeds, and payloads range from 0 to 1 MiB", () => {
  const plans = numbers.map((number) => drawPlan(number));
  const shareOf = (matches: (plan: Plan) => boolean) => plans.filter(matches).length / plans.length;
  expect(shareOf(({ slots }) => slots.length <= 4)).toBeGreaterThan(0.7);
  expect(Math.abs(shareOf(({ seeds }) => seeds === 0) - 0.5)).toBeLessThan(0.1);
  const calls = plans.flatMap(callsOf);
  expect([...new Set(calls.map(({ bytes }) => bytes))]).toEqual(expect.arrayContaining([0, 1_048_576]));
  expect(new Set(calls.map(({ kind }) => kind)).size).toBe(15);
});

test("plans have long handlers, declared pauses, every overflow policy, and steady traffic next to a slow link", () => {
  const plans = numbers.map((number) => drawPlan(number));
  const slots = plans.flatMap((plan) => plan.slots);
  expect(Math.max(...plans.flatMap(callsOf).map(({ computeMs = 0 }) => computeMs))).toBe(2_000);
  const policies = new Set(slots.flatMap(({ loop }) => loop?.overflow ?? []));
  expect([...policies].sort()).toEqual(["drop-newest", "drop-oldest", "error"]);
  const hasPause = (plan: Plan) =>
    plan.steps.some((step) => step.do === "freeze" && step.forMs <= (plan.slots[step.slot]!.maxPauseMs ?? 0));
  expect(plans.some(hasPause)).toBe(true);
  const narrow = plans.filter((plan) => plan.slots.some(({ isBystander, bytesPerS }) => isBystander && bytesPerS));
  expect(callsOf(narrow[0]!).reduce((sum, { bytes = 0 }) => sum + bytes, 0)).toBeGreaterThan(19_000_000);
});

test("plans have subscribers of only one topic, also on a slow link next to an export that exceeds all buffers", () => {
  const plans = numbers.map((number) => drawPlan(number));
  const partial = plans.filter(({ slots }) => slots.some(({ topic }) => topic !== undefined));
  expect(Math.abs(partial.length / plans.length - 0.2)).toBeLessThan(0.1);
  const plan = partial.find(({ slots }) => slots.some(({ topic, bytesPerS }) => topic && bytesPerS))!;
  const published = callsOf(plan).filter(({ topic }) => topic !== undefined);
  const unread = published.filter((call) => !isSubscribed(plan.slots.at(-1)!, call));
  expect(unread.length).toBeLessThan(published.length);
  const unreadBytes = unread.reduce((sum, { bytes = 0, times = 1 }) => sum + bytes * times, 0);
  expect(unreadBytes).toBeGreaterThan(Math.max(broadcastLimits.queueBytes, plan.retainedMaxBytes!));
  expect(drawPlan(plan.randomSeed, ["bandwidth"]).slots.some(({ bytesPerS }) => bytesPerS)).toBe(false);
});

test("after a stall, a process reads only as much of a burst as its receive buffer holds", async () => {
  const stall = { atMs: 4_000, slot: 1, do: "freeze", forMs: 1_000 } as const;
  const burst = [{ kind: "send", to: 1, bytes: 10_000, times: 60, waitMs: 0 }] as const;
  // The first burst opens the sender's window.
  const warmUp = { atMs: 3_500, slot: 0, do: "calls", stages: [burst, burst, burst] } as const;
  const plan = planOf([0, 0], [...burst]);
  const { history } = await simulatePeers({ ...plan, bytesPerS: 125_000_000, steps: [warmUp, stall, ...plan.steps] });
  const read = history.processes[1]!.arrivals.filter(({ at }) => at === 5_000).length;
  expect(read).toBeGreaterThan(10);
  expect(read).toBeLessThan(16);
});

test("plans have every kind of fault, unless it is excluded", () => {
  const kinds = (without: string[]) => {
    const plans = numbers.map((number) => drawPlan(number, without));
    const names = plans.flatMap((plan) => [
      ...plan.steps.map((step) => step.do),
      ...callsOf(plan).flatMap(({ crashes }) => (crashes ? "poison" : [])),
    ]);
    return [...new Set(names)].sort().join(" ");
  };
  expect(kinds([])).toBe("bandwidth calls close crash cut drain freeze loss partition poison reset suspend");
  expect(kinds(["crash", "leave", "freeze"])).toBe("bandwidth calls cut loss partition reset suspend");
});

test("shrinking leaves only what a failure needs", async () => {
  const plan = planOf(
    [1, 1],
    [{ bytes: 9 }, { kind: "ask", waitMs: 1, throws: 1 }],
    drawPlan(1).steps.filter((step) => step.do !== "calls"),
  );
  const { steps } = await shrinkPlan(plan, async (smaller) => callsOf(smaller).some(({ throws }) => throws));
  expect(steps).toEqual([{ atMs: 4_000, slot: 0, do: "calls", stages: [[{ kind: "ask", throws: 1 }]] }]);
});

function planOf(concurrencies: number[], calls: Partial<Call>[], faults: Plan["steps"] = []): Plan {
  const stages = [calls.map((call) => ({ kind: "job" as const, waitMs: 100, attempts: 3, ...call }))];
  const slots = concurrencies.map((concurrency) => ({ concurrency }));
  return {
    randomSeed: 1,
    latencyMaxMs: 5,
    seeds: 1,
    contacts: 0,
    slots,
    steps: [{ atMs: 4_000, slot: 0, do: "calls", stages }, ...faults],
  };
}

/** Replaces a method with one that gets the original as its first argument. */
function wrap(prototype, name, replacement) {
  const original = prototype[name];
  vi.spyOn(prototype, name).mockImplementation(function (...args) {
    return replacement.call(this, original.bind(this), ...args);
  });
}

const bugs = [
  {
    bug: "a message comes twice",
    promise: "once, in order",
    plan: planOf([0, 1], [{ kind: "publish" }]),
    plant: () => wrap(CoreEventSink.prototype, "ordered", (ordered, ...args) => [ordered(...args), ordered(...args)]),
  },
  {
    bug: "a payload is cut short",
    promise: "intact",
    plan: planOf([0, 1], [{ kind: "send", to: 1, bytes: 70_000 }]),
    plant: () =>
      wrap(Peer.prototype, "send", (send, to, topic, payload) => send(to, topic, payload.subarray(0, 65_536))),
  },
  {
    bug: "a request fails although a responder is there",
    promise: "result or stated error",
    plan: planOf([0, 1], [{ kind: "request", attempts: 1 }]),
    plant: () => wrap(Peer.prototype, "request", (request) => request("another topic")),
  },
  {
    bug: "a worker runs too many jobs",
    promise: "bounded concurrency",
    plan: planOf([0, 1], [{ times: 2 }]),
    plant: () => wrap(Peer.prototype, "work", (work, topic, worker) => work(topic, worker, { concurrency: 2 })),
  },
  {
    bug: "a worker has lost a slot",
    promise: "calm again",
    plan: planOf([0, 2], []),
    plant: () => wrap(Peer.prototype, "work", (work, topic, worker) => work(topic, worker)),
  },
  {
    bug: "a drain abandons a job",
    promise: "graceful shutdown",
    plan: planOf([0, 1], [{ waitMs: 5_000 }], [{ atMs: 5_000, slot: 1, do: "drain", downMs: 0 }]),
    plant: () => vi.spyOn(Peer.prototype, "drain").mockImplementation(Peer.prototype.close),
  },
  {
    bug: "a death is not reported",
    promise: "failures are noticed",
    plan: planOf([0, 1], [], [{ atMs: 5_000, slot: 1, do: "crash", downMs: 0 }]),
    plant: () => wrap(CoreEventSink.prototype, "notify", (notify, event) => event.type === "dead" || notify(event)),
  },
  {
    bug: "an untracked entry stays",
    promise: "maps converge",
    plan: planOf(
      [0, 1],
      [
        { kind: "track", key: "a" },
        { kind: "untrack", key: "a" },
      ],
    ),
    plant: () => vi.spyOn(Presence.prototype, "untrack").mockImplementation(() => {}),
  },
  {
    bug: "a request goes to another responder after a death",
    promise: "at most once",
    plan: planOf([0, 1, 1], [{ kind: "request", attempts: 1, crashes: true }]),
    plant() {
      const { missing } = Request.prototype;
      vi.spyOn(Request.prototype, "missing").mockImplementation(function (this: Request, reason, ...rest) {
        missing.call(this, reason === "dead" ? "busy" : reason, ...rest);
      });
    },
  },
  {
    bug: "a job misses the death of its worker",
    promise: "calls settle",
    plan: planOf([0, 1], [{ crashes: true }]),
    plant: () => vi.spyOn(DispatchedJob.prototype, "missing").mockImplementation(() => {}),
  },
  {
    bug: "a dispatcher does not ask a returning worker for its result",
    promise: "first result counts",
    plan: planOf([0, 1], [{ waitMs: 7_000 }], [{ atMs: 5_000, do: "freeze", slot: 1, forMs: 40_000 }]),
    plant: () => vi.spyOn(DispatchedJob.prototype, "workerReturned").mockReturnValue(false),
  },
  {
    bug: "a worker does not isolate jobs",
    promise: "poison fails alone",
    plan: planOf([0, 4], [{ crashes: true }, { waitMs: 1_000 }]),
    plant() {
      const { register, admit } = WorkerSlots.prototype;
      vi.spyOn(Isolation.prototype, "admits").mockReturnValue(true);
      vi.spyOn(WorkerSlots.prototype, "register").mockImplementation(function (this: WorkerSlots, demand) {
        register.call(this, { ...demand, dispatcher: `${demand.dispatcher} ${demand.isIsolated}`, isIsolated: false });
      });
      vi.spyOn(WorkerSlots.prototype, "admit").mockImplementation(function (this: WorkerSlots, job, start) {
        admit.call(this, Object.defineProperty(job, "credit", { value: "credited" }), start);
      });
    },
  },
];

test.each(bugs)("the checker finds that $bug", async ({ plan, plant, promise }) => {
  expect((await simulatePeers(plan)).violations).toEqual([]);
  plant();
  expect((await simulatePeers(plan)).violations.map((violation) => violation.promise)).toContain(promise);
});

test("the checker finds a peer that is declared dead while it computes", async () => {
  const { violations } = await simulatePeers(planOf([0, 1, 1], [{ computeMs: 45_000, attempts: 1 }]));
  expect(violations.map(({ promise }) => promise)).toContain("alive means alive");
});

test("it is a violation if a drain ends before an acknowledged message has crossed a lossy link", async () => {
  const plan: Plan = {
    randomSeed: 1,
    latencyMaxMs: 2,
    seeds: 1,
    contacts: 0,
    slots: [0, 1, 2].map(() => ({ concurrency: 0 })),
    steps: [
      { atMs: 5_000, slot: 2, do: "loss", rate: 0.2, forMs: 1_100 },
      { atMs: 6_000, slot: 0, do: "calls", stages: Array.from({ length: 10 }, () => [{ kind: "publish" }]) },
      { atMs: 6_050, slot: 2, do: "drain", downMs: 100 },
    ],
  };
  expect((await simulatePeers(plan)).violations).toEqual([]);
  vi.spyOn(FinalSync.prototype, "begin").mockReturnValue({ isDone: () => true, limitMs: 5_000 });
  expect((await simulatePeers(plan)).violations).toContainEqual(expect.objectContaining({ promise: "no silent loss" }));
});

test("it is a violation if a freeze just after a restart causes a gap", async () => {
  // The freeze meets each phase of the probe interval, at each of the older peers.
  const plans = Array.from(
    { length: 8 },
    (_, index): Plan => ({
      randomSeed: 1,
      latencyMaxMs: 2,
      seeds: 1,
      contacts: 0,
      slots: [0, 1, 2].map(() => ({ concurrency: 0 })),
      steps: [
        { atMs: 5_000 + 125 * index, slot: 2, do: "drain", downMs: 300 },
        { atMs: 5_800 + 125 * index, slot: index % 2, do: "freeze", forMs: 10_000 },
      ],
    }),
  );
  const violated = async () => {
    const promises = new Set();
    for (const plan of plans) for (const { promise } of (await simulatePeers(plan)).violations) promises.add(promise);
    return [...promises];
  };
  expect(await violated()).toEqual([]);
  vi.spyOn(Absence.prototype, "unwitnessed").mockReturnValue([]);
  expect(await violated()).toEqual(["no false gap"]);
});

test("it is a violation if a new listener begins early, and then skips a message", async () => {
  const newcomers = Array.from({ length: 2 }, (_, index) => ({ concurrency: 0, startMs: 3_000 + 50 * index }));
  const plan: Plan = {
    randomSeed: 1,
    latencyMaxMs: 40,
    seeds: 0,
    contacts: 1,
    slots: [{ concurrency: 0 }, { concurrency: 0 }, ...newcomers],
    steps: numbers.map((number) => ({
      atMs: 2_900 + 4 * number,
      slot: 0,
      do: "calls",
      stages: [[{ kind: "publish" }]],
    })),
  };
  expect((await simulatePeers(plan)).violations).toEqual([]);
  // Every second message gets its true time, so only messages from before the listener's start are skipped.
  vi.spyOn(Sequencer.prototype, "timeOf").mockImplementation(({ seq, publishedAt }, estimate) =>
    seq % 2 === 0 ? publishedAt : estimate,
  );
  expect((await simulatePeers(plan)).violations).toContainEqual(expect.objectContaining({ promise: "no silent loss" }));
});
