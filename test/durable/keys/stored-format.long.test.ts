import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openKeys } from "../../../src/durable/keys/index.ts";
import { startTestPeer } from "../../support/api/loopback.ts";
import { tempFolder } from "../../support/cleanup.ts";

// The file has a snapshot, a transfer, a floor far ahead of the clock, later writes, a deletion and a held lock.
test("the first format of a store's file opens whole", async () => {
  const dataDir = tempFolder();
  copyFileSync("test/durable/keys/format-1.keys", join(dataDir, "app.keys"));
  const peer = await startTestPeer({ dataDir, network: "shop" });
  const codes: string[] = [];
  peer.on("storage", ({ code }) => codes.push(code));
  const keys = await openKeys(peer, "app");
  expect(await Array.fromAsync(keys.list())).toEqual([
    { key: "lasting", value: true, version: expect.any(Number), ttlMs: expect.any(Number) },
    { key: "user/zoë", value: { plan: "pro" }, version: expect.any(Number) },
    { key: "visits", value: 7, version: 4_000_000_000_000_002 },
  ]);
  expect((await keys.lock("report")).token).toBeGreaterThan(4_000_000_000_000_003);
  expect(codes).toEqual([]);
});
