import { test } from "vitest";
import { crowdAtSeed, greetingCrowd, inventedInventories, silentCrowd } from "../../peer/net/floods.ts";
import { PeerVictim } from "../../peer/net/victims.ts";
import { closedAtEnd } from "../../support/cleanup.ts";

test.each([
  [3_000, "silent connections", silentCrowd],
  [3_000, "connections that send only a hello", greetingCrowd],
  [5_000, "inventories of invented epochs", inventedInventories],
])("a peer serves others despite %i %s", async (count, _what, flood) =>
  flood(closedAtEnd(await PeerVictim.start()), count),
);

test("a seed registers peers despite 3,000 unfinished conversations", () => crowdAtSeed(3_000));
