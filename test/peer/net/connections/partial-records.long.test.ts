import { once } from "node:events";
import { connect, createServer } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { createPeer } from "../../../../src/index.ts";
import { PeerCore } from "../../../../src/protocol/core/peer-core.ts";

test("the bytes of an incomplete TLS record count as progress", async () => {
  const config = { links: { probeIntervalMs: 300 } };
  const options = {
    network: `records-${process.pid}`,
    secret: "a secret for this test only",
    listen: "127.0.0.1",
    config,
  };
  const reader = await createPeer(options);
  const paths = [];
  const proxy = createServer((from) => {
    const to = connect(Number(reader.address.split(":")[1]), "127.0.0.1");
    for (const socket of [from, to]) socket.on("error", () => {});
    from.pipe(to).pipe(from);
    paths.push([from, to]);
  }).listen(0, "127.0.0.1");
  await once(proxy, "listening");
  const sender = await createPeer({ ...options, peers: [`127.0.0.1:${proxy.address().port}`] });
  const receiving = vi.spyOn(PeerCore.prototype, "receiving");
  const [[from, to]] = paths;
  from.unpipe(to);
  // The head of a record of 16 KiB, whose body never ends.
  to.write(Uint8Array.of(23, 3, 3, 0x40, 0));
  const trickle = setInterval(() => to.write("x"), 20);
  onTestFinished(async () => {
    clearInterval(trickle);
    receiving.mockRestore();
    for (const socket of paths.flat()) socket.destroy();
    proxy.close();
    await Promise.all([reader.close(), sender.close()]);
  });
  await expect.poll(() => receiving.mock.calls.length).toBeGreaterThan(1);
});
