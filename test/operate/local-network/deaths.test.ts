import { expect, test, vi } from "vitest";
import { LocalNetwork } from "../../../src/operate/local-network/local-network.ts";
import { NetworkSubject } from "../../../src/operate/local-network/subject.ts";

const reporters = vi.hoisted(() => []);
vi.mock("../../../src/operate/local-network/local-peer.ts", () => ({
  startNativeLocalPeer: ({ onEvent }) => ({
    address: `127.0.0.1:${reporters.push(onEvent)}`,
    native: {},
    crash() {},
    close() {},
  }),
}));

test("a death is reported when the last peer that does not know of it leaves", async () => {
  const deaths: string[] = [];
  const onEvent = (event) => event.type === "dead" && deaths.push(event.peer);
  const network = await LocalNetwork.start({ seeds: 0, peers: 3, dialect: "native", onEvent });
  for (const peer of network.running.peers) peer.joinedAt = 0;
  network.kill("p2");
  reporters[0]({ type: "status", peer: { address: "127.0.0.1:2", status: "dead" } });
  expect(deaths).toEqual([]);
  await network.leave("p3");
  expect(deaths).toEqual(["p2"]);
});

test("what a killed peer thought of another does not keep that one suspected", async () => {
  const network = await LocalNetwork.start({ seeds: 0, peers: 2, dialect: "native" });
  reporters.at(-1)({ type: "status", peer: { address: network.find("p1")!.address, status: "dead" } });
  expect(network.isSuspected("p1")).toBe(true);
  network.kill("p2");
  expect(network.isSuspected("p1")).toBe(false);
});

test("the sides of a partition count the running peers, and no seeds", async () => {
  const network = await LocalNetwork.start({ seeds: 0, peers: 8, dialect: "native" });
  network.faults.add("s1", 0);
  network.kill("p8");
  const events: object[] = [];
  new NetworkSubject(network, { dialect: "native", onAdded() {} }).listen((event) => events.push(event));
  network.faults.partition([["p1", "p2", "p3", "s1"]]);
  expect(events).toMatchObject([{ groups: [{ length: 4 }, ["p4", "p5", "p6", "p7"]], peerCounts: [3, 4] }]);
});
