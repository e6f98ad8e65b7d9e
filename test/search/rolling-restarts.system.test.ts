import { testRollingRestarts } from "../environments/rolling-restarts.ts";

testRollingRestarts({ processes: 12, restarts: 50, preset: "lan" });
