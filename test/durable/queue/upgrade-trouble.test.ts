/** What a process logs while an earlier release holds its queues back. */
import { expect, test } from "vitest";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { createTestNetwork, json } from "../../../src/index.ts";
import { closedAtEnd } from "../../support/cleanup.ts";

test.each([undefined, "a"])(
  "the trouble names the old process, and not a lack of replicas (dataDir: %s)",
  async (dataDir) => {
    const network = closedAtEnd(await createTestNetwork({ peers: 1 }));
    const older = network.peers[0]!;
    older.presence("\u0001hearsay/storage").track("queue/mail", json({}));
    const peer = network.addPeer({ dataDir });
    const messages: string[] = [];
    peer.on("storage", () => {});
    peer.on("queue-trouble", ({ message }) => messages.push(message));
    await network.until(openQueue(peer, "mail"));
    await network.advance(60_000);
    expect(messages).toEqual([
      expect.stringMatching(/^the queue "mail" takes no calls, because an earlier release .*: Stop all/),
    ]);
    expect(messages[0]).toContain(older.address);
  },
);
