import { once } from "node:events";
import { createServer } from "node:net";
import tls from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { createPeer } from "../../../../src/index.ts";
import { freePort } from "../../../support/ports.ts";

test("a peer without options fails to start if its runtime has no usable cipher, and frees its port", async () => {
  const [port, ciphers] = [await freePort(), tls.DEFAULT_CIPHERS];
  onTestFinished(() => {
    tls.DEFAULT_CIPHERS = ciphers;
  });
  tls.DEFAULT_CIPHERS = "none-of-them";
  await expect(createPeer({ listen: { port } })).rejects.toThrow("no cipher match");
  const server = createServer().listen(port, "127.0.0.1");
  await once(server, "listening");
  server.close();
});
