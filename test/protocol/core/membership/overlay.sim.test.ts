import { describe, expect, test } from "vitest";
import type { Address } from "../../../../src/protocol/core/model/address.ts";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { OverlayWorld } from "../../../support/core/overlay-peers.ts";
import { twoWay } from "../../../support/graph.ts";
import { contactOf } from "../../../support/numbered.ts";
import { seededRuns } from "../../../support/seeded.ts";

/** Links come and go; what must not stay is anything wrong with them. */
function expectSound(world: OverlayWorld): void {
  world.poll(() => world.faults().length === 0, 5_000);
  expect(world.faults()).toEqual([]);
}

function expectWhole(world: OverlayWorld, limitMs: number): void {
  const isWhole = world.poll(() => world.components().length === 1, limitMs);
  expect(isWhole, `whole within ${limitMs} ms, not ${world.components()}`).toBe(true);
}

describe("joining", () => {
  for (const peers of [2, 3, 10, 100]) {
    const runs = peers < 50 ? 4 : 1;
    seededRuns(`${peers} peers that join one by one form one network of two-way links`, runs, (seed) => {
      const world = new OverlayWorld(seed).startPeers(peers, 100);
      expectWhole(world, 2_000);
      world.run(20_000);
      expectSound(world);
      expect(world.components()).toEqual([peers]);
      expect(world.meanDegree()).toBeGreaterThan(Math.min(peers - 1, 5) * 0.9);
    });

    seededRuns(`${peers} peers that join at once form one network of two-way links`, runs, (seed) => {
      const world = new OverlayWorld(seed, { network: { lossRate: seed % 2 === 0 ? 0.02 : 0 } }).startPeers(
        peers,
        0,
        1 + (seed % 3),
      );
      expectWhole(world, 10_000);
      world.run(20_000);
      world.network.setLoss(0);
      expectSound(world);
      expect(world.meanDegree()).toBeGreaterThan(Math.min(peers - 1, 5) * 0.85);
    });
  }

  seededRuns("1,000 peers that join in the same moment through three contacts are one network", 1, (seed) => {
    const world = new OverlayWorld(seed).startPeers(1_000, 0, 3);
    expectWhole(world, 60_000);
    expectSound(world);
    expect(world.meanDegree()).toBeGreaterThan(4.3);
  });

  seededRuns("a contact that does not answer is passed over for the next one", 4, (seed) => {
    const world = new OverlayWorld(seed, { helpsLonely: false });
    const first = world.startPeer([]);
    const absent = [contactOf(0, 50_000), contactOf(0, 50_001)].map(({ address }) => address);
    world.startPeer([...absent, first.address]);
    world.run(2_000);
    expect(world.components()).toEqual([2]);
  });

  test("a peer whose contacts are all dead asks for new ones about every two seconds", () => {
    const world = new OverlayWorld(1, { helpsLonely: false });
    const peer = world.startPeer([contactOf(0, 50_000).address]);
    world.run(60_000);
    expect(peer.eventsOf("contacts-needed").length).toBeGreaterThan(20);
    expect(peer.eventsOf("contacts-needed").length).toBeLessThan(45);
  });

  test("a peer never links to itself, whatever address it is given", () => {
    const world = new OverlayWorld(1, { helpsLonely: false });
    const alias = contactOf(1, 0);
    const peer = world.startPeer([]);
    peer.call((core) => core.overlay.meetAddress(alias.address));
    peer.call((core, now) => core.overlay.meet(now, [alias]));
    world.run(5_000);
    expect(peer.core.overlay.neighbors).toEqual([]);
    expect(peer.core.overlay.passive).toEqual([]);
  });
});

describe("links", () => {
  seededRuns("two peers that dial each other at once keep one link", 100, (seed) => {
    const world = new OverlayWorld(seed, { helpsLonely: false });
    const a = world.startPeer([]);
    const b = world.startPeer([]);
    a.call((core, now) => core.overlay.meet(now, [b.contact]));
    world.network.run(seededRandom(seed).below(150));
    b.call((core, now) => core.overlay.meet(now, [a.contact]));
    world.run(2_000);
    expect(world.faults()).toEqual([]);
    expect(world.components()).toEqual([2]);
    expect(a.eventsOf("neighbor-down").length + b.eventsOf("neighbor-down").length).toBe(0);
  });

  test("a peer of another network is refused, and both sides report both names", () => {
    const world = new OverlayWorld(1, { helpsLonely: false });
    const a = world.startPeer([], "red");
    const b = world.startPeer([a.address], "blue");
    world.run(500);
    expect(a.eventsOf("mismatched")).toMatchObject([{ theirs: "blue" }]);
    expect(b.eventsOf("mismatched")).toMatchObject([{ theirs: "red" }]);
    world.run(60_000);
    expect(world.components()).toEqual([1, 1]);
    expect(a.eventsOf("mismatched")).toHaveLength(1);
  });

  seededRuns("a restarted peer is linked again, even if the end of its old link went unnoticed", 4, (seed) => {
    const world = new OverlayWorld(seed).startPeers(6, 100);
    world.run(5_000);
    const peer = world.peers[3]!;
    world.network.partition([[peer.address]]);
    peer.process.crash();
    world.network.heal();
    world.startPeer([world.peers[0]!.address], "test", peer.contact);
    world.run(20_000);
    expectSound(world);
    const { epoch } =
      world.peers[0]!.core.overlay.neighbors.find(({ contact }) => contact.id === peer.contact.id) ?? {};
    if (epoch !== undefined) expect(epoch).toBeGreaterThan(1_704_067_200_000);
    expect(world.components()).toEqual([6]);
  });

  test("an unexpected frame closes its link", () => {
    const messages = [
      { type: "neighbor-reply", accepted: true },
      { type: "neighbor-request", priority: "high" },
    ] as const;
    for (const message of messages) {
      const world = new OverlayWorld(1, { helpsLonely: false });
      const a = world.startPeer([]);
      world.startPeer([a.address]);
      world.run(500);
      const { link } = a.core.overlay.neighbors[0]!;
      a.call((core, now) => core.receive(now, link, message));
      expect(a.core.overlay.neighbors).toEqual([]);
      expect(a.eventsOf("neighbor-down")).toHaveLength(1);
    }
  });

  seededRuns("a frozen peer delays no other, and rejoins when it resumes", 1, (seed) => {
    const world = new OverlayWorld(seed).startPeers(20, 100);
    world.run(5_000);
    const sleeper = world.peers[0]!;
    sleeper.process.freeze();
    for (let i = 0; i < 10; i++) world.startPeer([sleeper.address, world.peers[5]!.address]);
    world.run(30_000);
    expect(world.components(world.alive.filter((peer) => peer !== sleeper))).toEqual([29]);
    sleeper.process.thaw();
    world.run(10_000);
    expectSound(world);
    expect(world.components()).toEqual([30]);
  });

  test("a peer that leaves says goodbye, and is not redialed", () => {
    const world = new OverlayWorld(1).startPeers(10, 100);
    world.run(5_000);
    const peer = world.peers[4]!;
    peer.call((core, now) => core.overlay.leave(now));
    expect(peer.core.overlay.neighbors).toEqual([]);
    expect(peer.core.nextWake).toBe(Number.POSITIVE_INFINITY);
    peer.process.crash();
    world.run(20_000);
    expectSound(world);
    expect(world.components()).toEqual([9]);
  });
});

describe("mass failure", () => {
  for (const [share, part, limitMs] of [
    [0.5, 1, 10_000],
    [0.8, 0.99, 10_000],
    [0.9, 0.999, 20_000],
    [0.95, 0.95, 20_000],
  ] as const) {
    seededRuns(
      `of 500 peers ${share * 100} % crash at once: ${part * 100} % of the rest are one network`,
      1,
      (seed) => {
        const world = new OverlayWorld(seed).startPeers(500, 20, "random");
        world.run(40_000);
        world.crash(share);
        const survivors = world.alive.length;
        world.run(limitMs);
        expect(world.components()[0]! / survivors).toBeGreaterThanOrEqual(part);
        world.poll(() => world.components().length === 1, 60_000);
        expectSound(world);
        expect(world.components()).toEqual([survivors]);
      },
    );
  }

  test("the only survivor is found, even if a last shuffle replaced it with dead contacts", () => {
    const world = new OverlayWorld(1, { helpsLonely: false, overlay: { activeViewMax: 1, passiveViewMax: 2 } });
    const peer = world.startPeer([]);
    const neighbor = world.startPeer([peer.address]);
    world.run(500);
    const other = world.startPeer([]);
    const dead = [11, 12, 13].map((index) => contactOf(9, index));
    peer.call((core, now) => core.overlay.meet(now, [other.contact]));
    const { link } = peer.core.overlay.neighbors[0]!;
    const shuffle = { type: "shuffle", contacts: dead } as const;
    peer.call((core, now) => core.receive(now, link, shuffle));
    expect(peer.core.overlay.passive).not.toContainEqual(other.contact);
    neighbor.process.crash();
    world.run(5_000);
    expect(world.components()).toEqual([2]);
  });

  test("survivors at their dial rate limit do not keep passing dead contacts to each other", () => {
    const world = new OverlayWorld(1, { helpsLonely: false }).startPeers(2, 500);
    let shuffles = 0;
    for (const { core } of world.peers) {
      core.isLarge = true;
      const receive = core.receive.bind(core);
      core.receive = (now, link, message) => {
        if (message.type === "shuffle") expect(++shuffles).toBeLessThan(100);
        receive(now, link, message);
      };
    }
    for (let round = 0; round < 10; round++) {
      for (const [place, peer] of world.peers.entries()) {
        const dead = Array.from({ length: 30 }, (_, i) => contactOf(9, 10 + 60 * round + 30 * place + i));
        peer.call((core, now) => core.overlay.meet(now, dead));
      }
      world.run(3_000);
    }
    expect(shuffles).toBeGreaterThan(0);
  });

  seededRuns(
    "after 95 % of 400 peers crash without seeds, every survivor that another one knows is found",
    1,
    (seed) => {
      const world = new OverlayWorld(seed, { helpsLonely: false }).startPeers(400, 20, "random");
      world.run(40_000);
      world.crash(0.95);
      const parts = world.acquaintances().length;
      world.run(15_000);
      expect(world.components().length).toBeLessThanOrEqual(parts);
    },
  );
});

describe("partitions", () => {
  for (const forMs of [60_000, 400_000]) {
    seededRuns(`two halves cut off for ${forMs / 1_000} s become one network again`, 1, (seed) => {
      const world = new OverlayWorld(seed).startPeers(60, 100, "random");
      world.run(20_000);
      world.network.partition([world.peers.slice(0, 30).map(({ address }) => address)]);
      // These peers send no probes, so end the links across the cut as three missed probes would.
      for (const peer of world.peers) {
        for (const neighbor of peer.core.overlay.neighbors.slice()) {
          const isAcross =
            world.peers.findIndex((one) => one.contact.id === neighbor.contact.id) < 30 !==
            world.peers.indexOf(peer) < 30;
          if (isAcross) peer.call((core, now) => core.overlay.drop(now, neighbor, "silent"));
        }
      }
      world.run(forMs);
      expect(world.components().length).toBeGreaterThan(1);
      world.network.heal();
      expectWhole(world, 10_000);
      world.run(120_000);
      expectSound(world);
      expect(world.components()).toEqual([60]);
      expect(world.meanDegree()).toBeGreaterThan(4.3);
    });
  }
});

test("an unresponsive neighbor is redialed later, and a useless one is not", () => {
  for (const isLost of [true, false]) {
    const world = new OverlayWorld(1).startPeers(40, 100, "random");
    world.run(60_000);
    const peer = world.peers[7]!;
    peer.call((core, now) => core.overlay.drop(now, core.overlay.neighbors[0]!, isLost ? "silent" : "slow"));
    expect(peer.core.timers.get("redial-lost-peers").isOn).toBe(isLost);
  }
});

seededRuns("a network whose peers come, crash and come back all the time stays one network", 1, (seed) => {
  const world = new OverlayWorld(seed, { network: { lossRate: seed % 2 === 0 ? 0.02 : 0 } }).startPeers(
    100,
    50,
    "random",
  );
  world.run(10_000);
  for (let i = 0; i < 100; i++) {
    const peer = world.any();
    const { alive } = world;
    const contact = world.any(alive).address;
    if (!peer.process.alive) world.startPeer([contact], "test", peer.contact);
    else if (alive.length > 60) peer.process.crash(i % 2 === 0 ? "end" : "reset");
    if (i % 10 === 0) world.startPeer([contact]);
    world.run(400);
  }
  world.network.setLoss(0);
  expectWhole(world, 5_000);
  world.run(20_000);
  expectSound(world);
  expect(world.meanDegree()).toBeGreaterThan(4.3);
});

test("a network on one machine has the same links as one on many machines", () => {
  const shapeOf = (addressOf: (index: number) => string) => {
    const world = new OverlayWorld(5);
    for (let index = 0; index < 40; index++) {
      const contact = { id: contactOf(5, index).id, address: addressOf(index) as Address };
      world.startPeer(
        world.peers.slice(0, 1).map(({ address }) => address),
        "test",
        contact,
      );
      world.run(50);
    }
    world.run(10_000);
    return twoWay(world.graph());
  };
  expect(shapeOf((index) => `10.0.0.1:${5_000 + index}`)).toEqual(shapeOf((index) => `10.0.1.${index}:5000`));
});
