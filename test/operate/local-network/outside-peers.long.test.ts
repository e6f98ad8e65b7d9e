/** What a local network shows of peers that it has not started, and of those that were killed. */
import { expect, test } from "vitest";
import { networkSchema } from "../../../src/operate/http/schemas/network.ts";
import { LocalNetwork } from "../../../src/operate/local-network/local-network.ts";
import { networkAnswer } from "../../../src/operate/local-network/network-answer.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { until } from "../../support/patience.ts";
import { startClassicPeer } from "../../support/sockets.ts";

async function withOutsiders(count: number, peers = 2) {
  const network = closedAtEnd(await LocalNetwork.start({ seeds: 1, peers, dialect: "classic", livenessMs: 300 }));
  await until(() => network.connected, "all peers are linked");
  const outsiders = [];
  for (let i = 0; i < count; i++) outsiders.push(await startClassicPeer([network.running.seeds[0]!.address]));
  const answer = () => networkSchema.parse(networkAnswer(network, "classic", 10));
  const stateOf = (name: string) => answer().peers.find((peer) => peer.name === name);
  for (const { address } of outsiders) await until(() => stateOf(address)?.liveness.type === "ok", "it is tested");
  return { network, outsiders, answer, stateOf };
}

test("an outside peer has its links, its messages and its hops, and leaves the counts alone", async () => {
  const { network, outsiders, answer, stateOf } = await withOutsiders(1);
  const { address, peer } = outsiders[0]!;
  await until(() => stateOf(address)?.neighbors.length === 2, "both peers are its neighbors");
  expect(stateOf(address)).toMatchObject({ isOutside: true, status: "joined", neighbors: ["p1", "p2"] });
  expect(answer().links.filter(({ a }) => a === address)).toMatchObject([{ isTwoWay: true }, { isTwoWay: true }]);

  const { text } = peer.publish("GOSSIP1");
  await until(() => answer().messages[0]?.delivered === 2, "both have its message");
  const [theirs] = answer().messages;
  expect(theirs).toMatchObject({ id: text, origin: address, expected: 2 });
  expect(theirs!.hops.slice(0, 2)).toMatchObject([
    { peer: address, round: 0 },
    { from: address, round: 1 },
  ]);

  network.publish("p1");
  await until(() => answer().messages[0]!.hops.length === 3, "the outside peer has passed the message on");
  expect(answer().messages[0]!.hops).toContainEqual(expect.objectContaining({ peer: address, from: "p1", round: 1 }));
  expect(network.counts()).toEqual({ messages: 1, expected: 1, delivered: 1, missing: 0, duplicates: 0 });
});

test("two outside peers at one IP each get their own hop", async () => {
  const { network, outsiders, answer } = await withOutsiders(2, 1);
  const [one, other] = outsiders.map(({ address }) => address);
  network.publish("p1");
  await until(() => answer().messages[0]!.hops.length === 3, "both have passed the message on");
  expect(new Set(answer().messages[0]!.hops.map(({ peer }) => peer))).toEqual(new Set(["p1", one, other]));
  outsiders[1]!.peer.publish("GOSSIP1");
  await until(() => answer().messages[0]!.origin === other && answer().messages[0]!.hops.length === 3, "it has spread");
  expect(answer().messages[0]!.hops[1]).toMatchObject({ peer: "p1", from: other });
});

test("a killed outside peer is shown as dead, and as running after a restart", async () => {
  const { network, outsiders, stateOf } = await withOutsiders(1);
  const { address, port, peer } = outsiders[0]!;
  peer.crash();
  await until(() => stateOf(address)?.status === "killed" && network.seeds()[0]!.registered === 2, "it is removed");
  expect(stateOf(address)?.liveness.type).toBe("dead");
  await startClassicPeer([network.running.seeds[0]!.address], { port });
  await until(() => stateOf(address)?.liveness.type === "ok", "it answers again");
  expect(stateOf(address)).toMatchObject({ status: "joined", endedAt: null });
});

test("a peer is not ok after it was killed, even if no neighbor is left to test it", async () => {
  const { network, outsiders, stateOf } = await withOutsiders(1);
  await until(() => network.peers().every(({ liveness }) => liveness.type === "ok"), "both are tested");
  for (const name of network.living()) network.kill(name);
  expect(network.peers().map(({ liveness }) => liveness.type)).toEqual(["untested", "untested"]);
  expect(stateOf(outsiders[0]!.address)?.liveness.type).toBe("untested");
});
