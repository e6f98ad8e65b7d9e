import { expect, test } from "vitest";
import { createPeer } from "../../../src/index.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { Workshop } from "./running.ts";

test("hearsay peer takes a stable name, and hearsay peers shows names and drains", async () => {
  const workshop = new Workshop();
  const peer = closedAtEnd(await createPeer());
  const env = { HEARSAY_STABLE_NAME: "of-variable" };
  for (const flags of [[], ["--stable-name", "of-flag"], ["--observer"]]) {
    workshop.run(["peer", "--peer", peer.address, ...flags], "", env);
  }
  const names = () => peer.peers().map(({ stableName = "" }) => stableName);
  await expect.poll(() => names().sort()).toEqual(["", "", "of-flag", "of-variable"]);
  peer.onDrain(() => new Promise(() => {}));
  peer.drain({ timeoutMs: 120_000 }).catch(() => {});
  const listing = workshop.run(["peers", peer.address]);
  await listing.exit();
  expect(listing.stdout()).toMatch(/itself +hearsay\.isDraining=true$/m);
  expect(listing.stdout()).toContain("hearsay.stableName=of-flag");
});
