/** A peer behind a proxy that accepts connections, and closes them if it can't pass them on. */
import { connect, createServer, type Socket } from "node:net";
import { expect, test } from "vitest";
import { startPeer } from "../../../src/runtime/start/start-peer.ts";
import { linkedPeers } from "../../support/api/loopback.ts";
import { atEnd } from "../../support/cleanup.ts";
import { until } from "../../support/patience.ts";
import { freePort, serve } from "../../support/ports.ts";

const secret = "a secret for this test only";

test.each([
  ["with", { secret }],
  ["without", { insecure: true }],
])("%s a secret, a peer is declared dead although its proxy still accepts connections", async (_name, security) => {
  const port = await freePort();
  const pass = (front: Socket) => {
    const back = connect(port, "127.0.0.1").on("error", () => front.unpipe().resume().end());
    front
      .on("error", () => back.destroy())
      .pipe(back)
      .pipe(front);
  };
  const advertise = `127.0.0.1:${await serve(createServer(pass))}`;
  const others = await linkedPeers(3, { ...security, listen: "127.0.0.1" });
  const proxied = await startPeer({ ...security, listen: `127.0.0.1:${port}`, advertise, peers: [others[0]!.address] });
  atEnd(() => proxied.crash());
  await proxied.join();
  const states = () => others.map((peer) => peer.peers().find(({ id }) => id === proxied.peer.id)?.status).join();
  await until(() => states() === "alive,alive,alive", states);
  proxied.crash();
  await expect.poll(states).toBe("dead,dead,dead");
});
