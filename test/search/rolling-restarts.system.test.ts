import { testRollingRestarts } from "../environments/rolling-restarts.js";

testRollingRestarts({ processes: 12, restarts: 50, preset: "lan" });
