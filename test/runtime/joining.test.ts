/** Only the addresses that a peer was given can make its start fail with `wrong-network`. */
import { expect, test } from "vitest";
import { Joining } from "../../src/runtime/joining.js";
import { startTestPeer } from "../support/api/loopback.js";

test("a peer whose contact is down starts alone, even if a peer of another network dials it", async () => {
  const joining = new Joining(["127.0.0.1:1"], false);
  const outcome = joining.wait(60_000, undefined);
  joining.heard({ type: "mismatched", address: "127.0.0.1:2", ours: "red", theirs: "blue" });
  joining.heard({ type: "joined", alone: true });
  await expect(outcome).resolves.toBeUndefined();
});

test.each(["127.0.0.1", "localhost"])("a contact of another network at %s fails the start", async (host) => {
  const other = await startTestPeer({ listen: { host: "127.0.0.1" } });
  const peers = [other.address.replace("127.0.0.1", host)];
  await expect(startTestPeer({ network: "joining", peers })).rejects.toMatchObject({ code: "wrong-network" });
});
