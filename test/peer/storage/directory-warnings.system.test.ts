/** Failed writes that a data directory survives, but that its user must know of. */
import { mkdirSync } from "node:fs";
import { link, utimes } from "node:fs/promises";
import { afterEach, expect, test, vi } from "vitest";
import { createPeer } from "../../../src/index.ts";
import { heartbeatIntervalMs } from "../../../src/peer/storage/data-directory/heartbeat.ts";
import { Listing } from "../../../src/peer/storage/data-directory/listing.ts";
import { ProcessList } from "../../../src/peer/storage/data-directory/processes.ts";
import { atEnd, closedAtEnd, tempFolder } from "../../support/cleanup.ts";

vi.mock("node:fs/promises", async (original) => {
  const fs = await original<typeof import("node:fs/promises")>();
  return { ...fs, link: vi.fn(fs.link), utimes: vi.fn(fs.utimes) };
});

afterEach(() => {
  vi.useRealTimers();
  vi.resetAllMocks();
});

test("a peer starts without a .gitignore, and tells its logger why", async () => {
  const logger = { debug() {}, info() {}, warn: vi.fn(), error() {} };
  vi.mocked(link).mockRejectedValueOnce(new Error("i/o error"));
  closedAtEnd(await createPeer({ dataDir: tempFolder(), logger }));
  expect(JSON.stringify(logger.warn.mock.calls)).toMatch(/can't write a \.gitignore.*i\/o error/);
});

test("a failing heartbeat is reported once for each outage, unless the whole listing was deleted", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const [list, report] = [new ProcessList(tempFolder()), vi.fn()];
  mkdirSync(list.folder);
  const listing = new Listing(list, "self", { isHolder: () => false, onAsk() {} }, report);
  atEnd(() => listing.withdraw());
  await listing.listen();
  listing.update({ name: "self" });
  async function reportsAfter(...beats) {
    for (const beat of beats) {
      vi.mocked(utimes).mockImplementationOnce(async () =>
        beat === "fails" ? Promise.reject(new Error("i/o error")) : undefined,
      );
      await vi.advanceTimersByTimeAsync(heartbeatIntervalMs);
    }
    return report.mock.calls;
  }
  expect(await reportsAfter("fails", "fails")).toEqual([
    ["directory-unusable", expect.stringMatching(/heartbeat.*i\/o error/)],
  ]);
  expect(await reportsAfter("works", "fails")).toHaveLength(2);
  list.remove("self");
  expect(await reportsAfter("works", "fails")).toHaveLength(2);
});
