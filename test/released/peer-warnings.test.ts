import { expect, test, vi } from "vitest";
import { createPeer, createTestNetwork } from "../../src/index.js";

test("createPeer and createTestNetwork each warn once of retired tunables", async () => {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  await (await createPeer({ preset: "wan", config: { links: { deafMaxMs: 9_000 }, classic: { seenMax: 5 } } })).close();
  await (await createTestNetwork({ config: { overlay: { walkLength: 4 } } })).close();
  expect(warn.mock.calls.map(([message]) => message)).toEqual([
    expect.stringContaining("deafMaxMs is now config.links.unresponsiveMaxMs; config.classic.seenMax has no effect"),
    expect.stringContaining("config.overlay.walkLength has no effect"),
  ]);
});
