import { expect, test, vi } from "vitest";
import { LocalNetwork } from "../../../src/operate/local-network/local-network.ts";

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
