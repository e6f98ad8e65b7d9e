import { expect, test } from "vitest";
import type { StoredJob } from "../../../../src/durable/queue/model/job-index.ts";
import { stateOf } from "../../../../src/durable/queue/model/job-life-cycle.ts";
import { failed, retried, returned, started } from "../../../../src/durable/queue/model/transitions.ts";
import { jobOf } from "../../../../src/durable/queue/options.ts";

function newJob(): StoredJob {
  return { record: { ...jobOf("p", "", {}, 100), seq: 1 }, state: undefined, order: 0, list: undefined, place: 0 };
}

test("a transition that the job's state does not allow is a broken invariant", () => {
  const job = newJob();
  expect(() => retried(job, 0)).toThrow("the waiting job p.1 allows the transition retry");
  job.state = started(job, "worker");
  expect(stateOf(job)).toBe("running");
  expect(() => started(job, "other")).toThrow("broken invariant");
  job.state = failed(job, "down", 0);
  for (const transition of [() => started(job, "worker"), () => returned(job), () => failed(job, "again", 0)])
    expect(transition).toThrow("broken invariant");
  job.state = retried(job, 0);
  expect(stateOf(job)).toBe("waiting");
});
