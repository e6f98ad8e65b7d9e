/** The replica's thread has a `Date` of its own, but an application knows only the one that it may have replaced. */
import { expect, test, vi } from "vitest";
import { openKeys } from "../../../src/durable/keys/index.ts";
import { createPeer } from "../../../src/index.ts";
import { atEnd, closedAtEnd, tempFolder } from "../../support/cleanup.ts";

test("a key of a real data directory expires when the application sets its clock forward", async () => {
  const keys = await openKeys(closedAtEnd(await createPeer({ dataDir: tempFolder() })), "app");
  await keys.set("day", 1, { ttlMs: 86_400_000 });
  await keys.set("hour", 1, { ttlMs: 3_600_000 });
  const { now } = Date;
  const spy = vi.spyOn(Date, "now").mockImplementation(() => now() + 7_200_000);
  atEnd(() => spy.mockRestore());
  expect([(await keys.get("day")).value, (await keys.get("hour")).value]).toEqual([1, undefined]);
});
