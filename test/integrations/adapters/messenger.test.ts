import { once } from "node:events";
import { beforeEach, expect, test } from "vitest";
import { createTestNetwork, type Peer, type TestNetwork } from "../../../src/index.ts";
import { Messenger } from "../../../src/integrations/adapters/messenger.ts";
import { stateOf } from "../../support/api/api-world.ts";
import { closedAtEnd } from "../../support/cleanup.ts";

let network: TestNetwork;
let sender: Peer;
let heard: Buffer[];
beforeEach(async () => {
  network = closedAtEnd(await createTestNetwork({ peers: 2 }));
  sender = network.peers[0]!;
  heard = [];
  new Messenger(network.peers[1]!).listen("topic", (content) => () => heard.push(content));
});

test.each([0, 1, 899_999, 900_000, 900_001])("%i bytes that resemble a chunk arrive intact", async (bytes) => {
  const contents = [Buffer.alloc(bytes, 0), Buffer.alloc(bytes, 3), "\x01".repeat(bytes)];
  for (const content of contents) void new Messenger(sender).send("topic", content);
  await network.advance(2_000);
  expect(heard.map((content, i) => content.equals(Buffer.from(contents[i]!)))).toEqual([true, true, true]);
});

test("close waits until another peer has the last message", async () => {
  const messenger = new Messenger(sender);
  void messenger.send("topic", "last words");
  const closing = messenger.close();
  expect(await stateOf(closing)).toBe("pending");
  await network.until(closing);
  expect(heard.map(String)).toEqual(["last words"]);
});

test("a message that fails after it was queued causes a warning", async () => {
  const warned = once(process, "warning");
  const failing = { enqueue: async () => ({ sent: Promise.reject(new Error("no receipt")) }) };
  await new Messenger(failing as never).send("topic", "lost");
  expect((await warned)[0].message).toBe("a message may not have reached other peers: no receipt");
});
