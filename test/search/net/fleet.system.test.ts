import { test } from "vitest";
import { checkFleet } from "../../peer/net/fleet.ts";

test.runIf(process.platform === "linux")("24 processes start together under load, and lose nothing", ({ signal }) =>
  checkFleet(24, signal),
);
