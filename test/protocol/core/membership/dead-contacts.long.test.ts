import { expect, test } from "vitest";
import type { Peer } from "../../../../src/index.ts";
import { peerConfig } from "../../../../src/protocol/core/config.ts";
import type { Address } from "../../../../src/protocol/core/model/address.ts";
import { PeerCore } from "../../../../src/protocol/core/peer-core.ts";
import type { PeerEvent } from "../../../../src/protocol/core/peer-events.ts";
import type { PeerEffects } from "../../../../src/protocol/core/wiring/components.ts";
import { virtualClassicSide } from "../../../../src/sim/classic-side.ts";
import { createTestNetwork, type TestNetwork, type TestNetworkOptions } from "../../../../src/sim/test-network.ts";
import { PeerWorld } from "../../../support/core/peer-world.ts";
import { randomId } from "../../../support/numbered.ts";

/** The default `joinTimeoutMs`, after which `createPeer` stops waiting. */
const joinMs = 5_000;

/** A network whose peers have all vanished with their machines, while the seeds still list them. */
async function afterLoss(options: TestNetworkOptions): Promise<TestNetwork> {
  const network = await createTestNetwork({ latencyMs: [1, 10], ...options });
  await network.advance(1_000);
  network.partition(network.peers);
  for (const peer of network.peers) network.crash(peer);
  return network;
}

test.each([
  { old: 5, size: 2, seeds: 1, everyMs: 0 },
  { old: 20, size: 12, seeds: 3, everyMs: 70 },
  { old: 30, size: 3, seeds: 3, everyMs: 1_000 },
  { old: 90, size: 8, seeds: 3, everyMs: 10 },
])(
  "$size peers that replace $old lost ones are one network when their starts end",
  async ({ old, size, seeds, everyMs }) => {
    await using network = await afterLoss({ peers: old, seeds });
    const fleet: Peer[] = [];
    const results: Promise<string>[] = [];
    const startsMs: number[] = [];
    for (let i = 0; i < size; i++) {
      const [peer, startedAt] = [network.addPeer(), network.now];
      if (fleet.push(peer) === 1) peer.answer("ping", () => "pong");
      const start = async (): Promise<string> => {
        await peer.once("joined");
        startsMs.push(network.now - startedAt);
        return (await peer.request("ping", "")).text();
      };
      results.push(start().catch((error) => error.code));
      await network.advance(everyMs);
    }
    expect(await network.until(Promise.all(results))).toEqual(fleet.map(() => "pong"));
    expect(Math.max(...startsMs)).toBeLessThan(joinMs);
    expect(fleet.map((peer) => peer.peers().length)).toEqual(fleet.map(() => size));
  },
);

test("the only successor of thirty lost peers knows that it is alone before its start times out", async () => {
  await using network = await afterLoss({ peers: 30, seeds: 1 });
  const peer = network.addPeer();
  await network.advance(joinMs);
  expect(peer.isAlone).toBe(true);
});

/** Starts a peer that joins through these addresses, and records when it dials. */
function startWith(world: PeerWorld, address: Address, peers: readonly Address[], seeds: readonly Address[] = []) {
  const dialedAt: number[] = [];
  const self = { contact: { id: randomId(world.random), address }, epoch: world.now, network: "test" };
  const { core, call } = world.launch<PeerCore, PeerEvent>(address, (effects, random) => {
    const own: PeerEffects = {
      dial: (to, dialect) => {
        dialedAt.push(world.now);
        return effects.dial(to, dialect);
      },
      send: (link, message) => effects.send(link, message),
      end: (link) => effects.end(link),
      close: (link) => effects.close(link),
      isConnecting: (link) => effects.isConnecting!(link),
      notify() {},
    };
    return new PeerCore(self, peerConfig(), virtualClassicSide, random, own);
  });
  call((one, now) => one.start(now, { seeds, peers }));
  return { core, dialedAt };
}

function silentAddresses(world: PeerWorld, count: number): Address[] {
  const addresses = Array.from({ length: count }, () => world.newAddress());
  world.network.partition([addresses]);
  return addresses;
}

test.each([1, 2, 3])("peers find each other in a list of addresses of which most are silent (%i)", (randomSeed) => {
  const world = new PeerWorld(randomSeed);
  const living = Array.from({ length: 4 }, () => world.newAddress());
  const listed = [...silentAddresses(world, 30), ...living];
  const fleet = living.map((address) => startWith(world, address, listed));
  world.run(2_500);
  expect(fleet.map(({ core }) => core.peers().length)).toEqual([4, 4, 4, 4]);
});

test("a peer that no contact ever answers returns to a few dials at a time", () => {
  const world = new PeerWorld(1);
  const { dialedAt } = startWith(world, world.newAddress(), silentAddresses(world, 60));
  world.run(600_000);
  expect(dialedAt.filter((at) => at > world.now - 100_000).length).toBeLessThan(200);
});

test("over slow links, a newcomer does not take its healthy dials for lost machines", () => {
  const world = new PeerWorld(1, { seeds: 1, network: { latencyMs: [200, 200] } });
  for (let i = 0; i < 8; i++) startWith(world, world.newAddress(), [], world.seedAddresses);
  world.run(30_000);
  const { dialedAt } = startWith(world, world.newAddress(), [], world.seedAddresses);
  world.run(5_000);
  const contactDials = dialedAt.slice(1);
  // No dial can be answered within the round trip of 400 ms.
  expect(contactDials.filter((at) => at < contactDials[0]! + 400)).toHaveLength(2);
});
