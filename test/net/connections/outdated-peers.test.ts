/** A peer that lacks today's capabilities is refused, and both sides learn what to do. */
import { createServer } from "node:net";
import { expect, test } from "vitest";
import { helloOf } from "../../../src/core/links/hello.js";
import { heartbeatCapability, peerCapabilities } from "../../../src/core/model/message.js";
import { environment } from "../../../src/runtime/environment.js";
import { encodeNative, nativePreamble } from "../../../src/wire/native.js";
import { plain, startTestPeer } from "../../support/api/loopback.js";
import { serve } from "../../support/ports.js";
import { Enemy, strangeId } from "../enemy.js";

const step = "stop every process that is older than 1.2";
const withoutHeartbeats = peerCapabilities & ~heartbeatCapability;

test.each([withoutHeartbeats, 0])("a peer with the capabilities %i is told to stop, and never joins", async (bits) => {
  const peer = await startTestPeer(plain);
  const old = await Enemy.dial(peer.address);
  old.sayHello({ capabilities: bits }).say({ type: "neighbor-request", priority: "high" });
  await expect.poll(() => old.isClosed).toBe(true);
  expect(old.heard).toMatchObject([{ type: "hello", network: expect.stringContaining(step) }]);
  expect(peer.peers().map(({ id }) => id)).toEqual([peer.id]);
});

test("a peer whose contact is outdated fails to start, instead of splitting the network", async () => {
  const { network } = environment;
  const server = createServer((socket) => {
    const contact = { id: strangeId(), address: `127.0.0.1:${port}` };
    socket.on("error", () => {}).resume();
    socket.write(nativePreamble());
    socket.write(encodeNative(helloOf({ contact, epoch: 1, network, capabilities: withoutHeartbeats })));
  });
  const port = await serve(server);
  await expect(startTestPeer({ ...plain, peers: [`127.0.0.1:${port}`] })).rejects.toMatchObject({
    code: "wrong-network",
    message: expect.stringContaining(step),
  });
});
