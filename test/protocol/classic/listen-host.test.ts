import { expect, test } from "vitest";
import { classicPeerHost, classicSeedHost } from "../../../src/protocol/classic/listen-host.ts";

test.each([
  [["127.0.0.1:5001", "127.0.0.1:5002"], "127.0.0.1", "127.0.0.1"],
  [["127.0.0.1:5002", "127.0.0.2:5001"], "127.0.0.1", "127.0.0.2"],
  [["localhost:5001"], "127.0.0.1", "127.0.0.1"],
  [["[::1]:5001"], "::1", "::1"],
  [["127.0.0.1:5002"], "127.0.0.1", "127.0.0.1"],
  [["127.0.0.1:5001", "192.0.2.1:5001"], undefined, undefined],
  [["seed.example:5001"], undefined, undefined],
])("with the list %j, a peer listens on %s, and the seed with port 5001 on %s", (seeds, peer, seed) => {
  expect([classicPeerHost(seeds), classicSeedHost(seeds, 5001)]).toEqual([peer, seed]);
});
