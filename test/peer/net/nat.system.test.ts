/** test/protocol/core/nat/undialable.sim.test.ts has the deadlines in virtual time, and `bench recovery` in real time. */
import { test } from "vitest";
import { playNat, skipsNat } from "./nat.ts";

test.skipIf(skipsNat())("peers behind NATs and a proxy, and one that moves, are full members", () =>
  playNat({ rounds: 10, everyMs: 1_000, ips: ["10.78.0.15"], preset: "wan" }),
);
