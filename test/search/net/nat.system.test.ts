import { test } from "vitest";
import { longTalk, playNat, skipsNat } from "../../peer/net/nat.ts";

test.skipIf(skipsNat())("peers behind NATs and a proxy, and one that moves, stay full members for five minutes", () =>
  playNat({ ...longTalk, preset: "wan" }),
);
