/** The swarm's runs of requests and jobs, and bugs that their judge must find. */
import { afterEach, expect, test, vi } from "vitest";
import { DispatchedJob } from "../../../src/api/calls/dispatched-job.js";
import { Isolation } from "../../../src/api/calls/isolation.js";
import { Request } from "../../../src/api/calls/requester.js";
import { WorkerSlots } from "../../../src/api/calls/worker-slots.js";
import { type CallPlan, callPlan, isCallRun, type PlannedCall } from "../../../src/sim/calls/plan.js";
import { runCalls } from "../../../src/sim/calls/run.js";
import { seededRuns } from "../../seeded.js";

afterEach(() => void vi.restoreAllMocks());

seededRuns("requests and jobs keep their promises", 12, async (number) => {
  const again = `hearsay sim --swarm 1 --random-seed ${8 * number}`;
  expect((await runCalls(callPlan(8 * number))).violations, again).toEqual([]);
});

test("the same number gives the same run", async () => {
  expect(await runCalls(callPlan(8))).toEqual(await runCalls(callPlan(8)));
});

test("one number in eight draws calls, with all handlers and faults that are not left out", () => {
  const numbers = Array.from({ length: 160 }, (_, index) => index + 1).filter((number) => isCallRun(number));
  const kinds = (without: string[]) => {
    const plans = numbers.map((number) => callPlan(number, without));
    const names = plans.flatMap(({ calls, faults }) => [
      ...calls.map(({ handler }) => `handler ${handler}`),
      ...faults.map((fault) => fault.do),
    ]);
    return [...new Set(names)].sort();
  };
  expect([numbers.length, isCallRun(8, ["calls"])]).toEqual([20, false]);
  expect(kinds([])).toEqual(["crash", "freeze", "handler compute", "handler crash", "handler wait", "leave"]);
  expect(kinds(["crash", "freeze"])).toEqual(["handler compute", "handler wait", "leave"]);
});

function planOf(places: number[], calls: Partial<PlannedCall>[], faults: CallPlan["faults"] = []): CallPlan {
  const plain = { atMs: 0, by: 0, kind: "job", handler: "wait", takesMs: 100, attempts: 3, throws: 0 } as const;
  const whole = calls.map((call) => ({ ...plain, isRefused: false, ...call }));
  return { randomSeed: 1, latencyMaxMs: 5, places, calls: whole, faults };
}

const bugs = [
  {
    bug: "a request goes to another responder after a death",
    promise: "at most once",
    plan: planOf([0, 1, 1], [{ kind: "request", attempts: 1, handler: "crash" }]),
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
    plan: planOf([0, 1], [{ handler: "crash" }]),
    plant: () => vi.spyOn(DispatchedJob.prototype, "missing").mockImplementation(() => {}),
  },
  {
    bug: "nobody asks a worker that is back for its result",
    promise: "first result counts",
    plan: planOf([0, 1], [{ takesMs: 7_000 }], [{ atMs: 1_000, do: "freeze", place: 1, forMs: 10_000 }]),
    plant: () => vi.spyOn(DispatchedJob.prototype, "workerReturned").mockReturnValue(false),
  },
  {
    bug: "a worker does not isolate jobs",
    promise: "poison fails alone",
    plan: planOf([0, 4], [{ handler: "crash" }, { takesMs: 1_000 }]),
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

test.each(bugs)("the judge finds that $bug", async ({ plan, plant, promise }) => {
  expect((await runCalls(plan)).violations).toEqual([]);
  plant();
  expect((await runCalls(plan)).violations.map((violation) => violation.promise)).toContain(promise);
});

test("the judge finds a peer that is declared dead while it computes", async () => {
  const { violations } = await runCalls(planOf([0, 1, 1], [{ handler: "compute", takesMs: 15_000, attempts: 1 }]));
  expect(violations.map(({ promise }) => promise)).toContain("alive means alive");
});
