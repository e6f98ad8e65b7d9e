/** One use of each call of a peer whose other tests are all in the slower tiers, so that `npm test` notices if it breaks. */
import { expect, test } from "vitest";
import { createTestNetwork, type Peer } from "../../../src/index.ts";

test("caughtUp resolves once a late peer has the retained messages", async () => {
  await using network = await createTestNetwork({ peers: 2 });
  await network.until(network.peers[0]!.publish("news", "early"));
  const late = network.addPeer();
  const heard: string[] = [];
  late.listen("news", (message) => void heard.push(message.text()), { history: "retained" });
  await network.until(late.caughtUp());
  await network.advance(1);
  expect(heard).toEqual(["early"]);
});

test("setDefault fills an empty key, and never replaces a value", async () => {
  await using network = await createTestNetwork({ peers: 2 });
  const [here, there] = network.peers.map((peer) => peer.latest("settings"));
  here!.set("color", "red");
  await network.advance(1_000);
  for (const key of ["color", "size"]) there!.setDefault(key, "standard");
  await network.advance(1_000);
  expect(["color", "size"].map((key) => here!.get(key)?.text())).toEqual(["red", "standard"]);
});

test("untrack removes a presence entry from the other peers", async () => {
  await using network = await createTestNetwork({ peers: 2 });
  const [here, there] = (network.peers as Peer[]).map((peer) => peer.presence("room"));
  here!.track("ann", "online");
  await network.advance(1_000);
  expect(there!.list()).toHaveLength(1);
  here!.untrack("ann");
  await network.advance(1_000);
  expect(there!.list()).toEqual([]);
});
