import { expect, test } from "vitest";
import { createPeer } from "../../../src/index.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { Workshop } from "./running.ts";

test("hearsay peer takes a zone, hearsay peers shows zones, and a peer counts the bytes for other zones", async () => {
  const workshop = new Workshop();
  const peer = closedAtEnd(await createPeer({ zone: "own", tags: { role: "web" } }));
  for (const flags of [[], ["--zone", "of-flag"]]) {
    workshop.run(["peer", "--peer", peer.address, ...flags], "", { HEARSAY_ZONE: "of-variable" });
  }
  const zones = () => peer.peers().map(({ zone }) => zone);
  await expect.poll(() => zones().sort()).toEqual(["of-flag", "of-variable", "own"]);
  const [table, json] = [workshop.run(["peers", peer.address]), workshop.run(["peers", peer.address, "--json"])];
  await Promise.all([table.exit(), json.exit()]);
  expect(table.stdout()).toMatch(/STATUS +ZONE +RTT/);
  expect(table.stdout()).toMatch(/alive +own .* itself +role=web$/m);
  expect(json.stdout()).toContain('"zone":"of-flag"');
  expect(json.stdout()).not.toContain("hearsay.zoneName");

  const before = peer.counters().crossZoneBytes!;
  await peer.publish("news", new Uint8Array(100_000));
  await expect.poll(() => peer.counters().crossZoneBytes! - before).toBeGreaterThan(200_000);
});
