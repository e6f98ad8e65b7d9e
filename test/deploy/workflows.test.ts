import { readdirSync } from "node:fs";
import { expect, test } from "vitest";
import { objectsIn } from "./shipped.ts";

test("every job of the workflows names the version of its runner, so a new image can't break a release", () => {
  const runners = readdirSync(".github/workflows")
    .flatMap((name) => objectsIn<{ jobs: object }>(`.github/workflows/${name}`))
    .flatMap(({ jobs }) => Object.values(jobs))
    .flatMap((job) => job.strategy?.matrix.os ?? job["runs-on"] ?? []);
  expect(runners.length).toBeGreaterThan(0);
  expect(runners.filter((runner) => !/^[a-z]+-\d/.test(runner))).toEqual([]);
});
