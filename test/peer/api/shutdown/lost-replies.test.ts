/** A drain whose last reply is never acknowledged, because the caller has stalled. */
import { expect, onTestFinished, test } from "vitest";
import { createTestNetwork } from "../../../../src/index.ts";
import { extensionKey } from "../../../../src/peer/api/extension.ts";

test.each([
  ["the application", "timeout"],
  ["a queue", "drained"],
])("a drain that loses a reply of %s ends as: %s", async (responder, outcome) => {
  const network = await createTestNetwork({ peers: 1, seeds: 1, randomSeed: 1 });
  onTestFinished(() => network.close());
  const [leaver, caller] = [network.peers[0], network.addPeer({ maxPauseMs: 60_000 })];
  (responder === "a queue" ? leaver[extensionKey] : leaver).answer("t", () => void network.freeze(caller));
  await network.advance(2_000);
  void caller[extensionKey].ask(leaver.id, "t", new Uint8Array(), 60_000);
  await network.advance(500);
  const drained = leaver.drain({ timeoutMs: 5_000 }).then(
    () => "drained",
    ({ code }) => code,
  );
  expect(await network.until(drained)).toBe(outcome);
});
