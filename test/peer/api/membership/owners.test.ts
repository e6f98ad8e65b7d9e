/** The everyday cases of key ownership. `owners.long.test.ts` has stable names, filters and drains. */
import { expect, test } from "vitest";
import { createTestNetwork, type Peer } from "../../../../src/index.ts";

const idsOf = (states) => states.map(({ id }) => id);

test("all peers agree on the owners of a key, and the second one becomes the first after a crash", async () => {
  await using network = await createTestNetwork({ peers: 4 });
  await network.advance(3_000);
  const [first, ...successors] = idsOf(network.peers[0]!.owners("key", 3));
  for (const peer of network.peers) expect(idsOf(peer.owners("key", 3))).toEqual([first, ...successors]);

  const observer = network.peers.find(({ id }) => id !== first)!;
  const followed: unknown[] = [];
  observer.follow("key", (owner) => void followed.push(owner?.id));
  let changes = 0;
  observer.on("ownership", () => changes++);
  network.crash(network.peers.find(({ id }) => id === first)!);
  await network.advance(10_000);
  expect(idsOf(observer.owners("key", 2))).toEqual(successors);
  expect(followed).toEqual([first, successors[0]]);
  expect(changes).toBeGreaterThan(0);
});

test("a request with a key goes to the key's owner among the peers that answer", async () => {
  await using network = await createTestNetwork({ peers: 3 });
  const [caller, ...responders] = network.peers as Peer[];
  for (const peer of responders) peer.answer("who", () => peer.id);
  await network.advance(3_000);
  expect(idsOf(caller!.mayAnswer("who"))).toEqual(expect.arrayContaining(idsOf(responders)));
  for (const key of ["a", "b", "c", "d", "e"]) {
    const answer = await network.until(caller!.request("who", "", { key }));
    expect([answer.text()]).toEqual(idsOf(caller!.owners(key, 1, { where: { isSelf: false } })));
  }
});

test("with spread, each zone has an owner before any zone has two, and the first owner stays the same", async () => {
  await using network = await createTestNetwork({ peers: 0 });
  const [peer] = ["east", "east", "east", "west"].map((zone) => network.addPeer({ zone }));
  await network.advance(2_000);
  for (const key of ["a", "b", "c", "d", "e", "f"]) {
    const owners = peer!.owners(key, 3, { spread: "zones" });
    expect(owners[0]!.id).toBe(peer!.owner(key)!.id);
    expect([new Set(owners.slice(0, 2).map(({ zone }) => zone)).size, owners[2]!.zone]).toEqual([2, "east"]);
  }
});
