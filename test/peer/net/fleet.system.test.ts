import { test } from "vitest";
import { checkFleet } from "./fleet.ts";

test.runIf(process.platform === "linux")("12 processes start together under load, and lose nothing", ({ signal }) =>
  checkFleet(12, signal),
);
