import { test } from "vitest";
import { checkFleet } from "../../net/fleet.js";

test.runIf(process.platform === "linux")(
  "24 processes start together under load, lose nothing, and dial each other about once",
  ({ signal }) => checkFleet(24, signal),
);
