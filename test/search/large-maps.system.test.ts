import { test } from "vitest";
import { survivesRestarts } from "../environments/guides-scenario.ts";
import { patienceMs } from "../support/patience.ts";

test("100,000 settings and as many users survive restarts, a kill and a freeze", { timeout: 1_200_000 }, () =>
  survivesRestarts(100_000, { interval: 1_000, timeout: 5 * patienceMs }),
);
