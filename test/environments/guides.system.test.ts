import { test } from "vitest";
import { survivesRestarts } from "./guides-scenario.ts";

test("nothing is lost or wrong after a rolling restart, a kill, a freeze and a restart of all", () =>
  survivesRestarts(600));
