/** An empty directory begins no deployment while a running one has old files that it has not announced yet. */
import { expect, test } from "vitest";
import { Requests } from "../../../src/durable/queue/group/storage-requests.ts";
import { openQueue, recoverQueue } from "../../../src/durable/queue/index.ts";
import { createTestNetwork } from "../../../src/index.ts";
import { extensionKey } from "../../../src/peer/api/extension.ts";
import { closedAtEnd } from "../../support/cleanup.ts";

test.each(["its announcement", "a recovery"])("a call names that directory, and %s ends the wait", async (ending) => {
  const network = closedAtEnd(await createTestNetwork({ peers: 1 }));
  // A real directory passes through this state in a moment, so a peer without one stays in it instead.
  const slow = network.peers[0]!;
  const requests = Requests.of(slow, Reflect.get(slow, extensionKey));
  const traits = { hasWorked: false, isSettled: true, isLeaving: false, isRetiring: false, services: [] };
  requests.setTraits({ ...traits, hasUnlistedFiles: true });
  const empty = network.addPeer({ dataDir: "empty" });
  empty.on("queue-trouble", () => {});
  const mail = await network.until(openQueue(empty, "mail", { copies: 1 }));

  await expect(network.until(mail.counts({ waitMs: 60_000 }))).rejects.toThrow(
    `it waits for ${slow.address}, which has not answered and may have its jobs`,
  );
  if (ending === "a recovery") await network.until(recoverQueue(mail));
  else requests.setTraits(traits);
  await network.until(mail.add("hello"));
  expect(await network.until(mail.count("waiting"))).toBe(1);
});
