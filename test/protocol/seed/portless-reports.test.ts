import { expect, test } from "vitest";
import type { DeathReport } from "../../../src/protocol/core/classic.ts";
import { parseAddress } from "../../../src/protocol/core/model/address.ts";
import { Registry } from "../../../src/protocol/seed/registry.ts";
import { idOf } from "../../support/numbered.ts";
import { ClassicWorld } from "../classic/classic-peers.ts";

function network(addresses: readonly string[]) {
  const world = new ClassicWorld(1, { seeds: 1 });
  const seed = world.seeds[0]!;
  const peers = addresses.map((address) => world.startSpeaker(address));
  for (const peer of peers)
    peer.call((core) => core.say(seed.address, { type: "registration", address: peer.address }));
  world.run(1_000);
  const reporter = world.startSpeaker("10.9.0.1:7000");
  const report = (ip: string) => {
    const fields = { dead: parseAddress(`${ip}:9`)!, timestamp: "1700000000.5", reporterIp: "10.9.0.1" };
    const message: DeathReport = { type: "death-report", lacksPort: true, ...fields };
    reporter.call((core) => core.say(seed.address, message));
  };
  return { world, seed, peers, report };
}

test("a report without a port removes the dead and the frozen peers at that IP, and no others", () => {
  const addresses = ["10.3.0.1:7001", "10.3.0.1:7002", "10.3.0.1:7003", "10.3.0.11:7001"];
  const { world, seed, peers, report } = network(addresses);
  peers[0]!.process.crash();
  peers[1]!.process.freeze();
  peers[3]!.process.crash();
  report("10.3.0.1");
  world.run(5_000);
  expect(seed.eventsOf("reported")).toMatchObject([{ known: true, tested: 3 }]);
  expect(seed.eventsOf("removed").map(({ peer, evidence }) => [peer, evidence])).toEqual([
    ["10.3.0.1:7001", "refused"],
    ["10.3.0.1:7002", "silent"],
  ]);
  expect(seed.core.peers().sort()).toEqual(["10.3.0.11:7001", "10.3.0.1:7003"]);

  report("10.3.0.1");
  report("10.3.0.2");
  world.run(1_000);
  expect(
    seed
      .eventsOf("reported")
      .map(({ tested }) => tested)
      .sort(),
  ).toEqual([0, 1, 3]);
});

test("a report without a port starts no more tests than a seed allows, and the seed says so", () => {
  const { world, seed, peers, report } = network(Array.from({ length: 1_010 }, (_, i) => `10.3.0.1:${7_000 + i}`));
  report("10.3.0.1");
  world.run(5_000);
  expect(seed.eventsOf("reported")).toMatchObject([{ tested: 1_000 }]);
  expect(seed.eventsOf("refused")).toMatchObject([{ why: "reports-full" }]);
  expect(seed.eventsOf("kept")).toHaveLength(1_000);
  expect(seed.core.size).toBe(peers.length);
});

test("peers behind NAT are not among those to test at their IP, because they could not answer", () => {
  const registry = new Registry(25_000);
  registry.registerNative(0, { id: idOf(1), address: parseAddress("10.3.0.1:7001")! }, 1, false);
  registry.registerNative(0, { id: idOf(2), address: parseAddress("10.3.0.1:7002")! }, 1, true);
  expect([...registry.testableAt("10.3.0.1")]).toEqual(["10.3.0.1:7002"]);
});
