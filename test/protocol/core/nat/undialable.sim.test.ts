/** Peers that can't be dialed, in virtual time. `test/peer/net/nat.system.test.ts` has real NATs. */

import { describe, expect, test } from "vitest";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { type PeerTuning, peerConfig } from "../../../../src/protocol/core/config.ts";
import { type Address, joinAddress, splitAddress } from "../../../../src/protocol/core/model/address.ts";
import { SeedCore, seedDefaults } from "../../../../src/protocol/seed/seed-core.ts";
import { virtualClassicSide } from "../../../../src/sim/classic-side.ts";
import { createTestNetwork } from "../../../../src/sim/test-network.ts";
import { VirtualPeer } from "../../../../src/sim/virtual-peer.ts";
import { ApiWorld } from "../../../support/api/api-world.ts";
import { addressOf, idOf } from "../../../support/numbered.ts";
import { seededRuns, statistically } from "../../../support/seeded.ts";

/** What the first container of each Docker host has. */
const privateAddress = joinAddress("172.17.0.2", 7946)!;
const seedAddress = joinAddress("10.200.0.1", 5001)!;

/** `drop`, `refuse`: a firewall does that to dials. `same`: all such peers tell others the same private address. */
type Barrier = "drop" | "refuse" | "same";

/** Peers that join through one seed. The first `dialable` of them can be dialed. */
class Scene extends ApiWorld {
  /** Events, as `type place`: the place of the peer that they are about. */
  readonly said: string[] = [];
  readonly #tuning: PeerTuning;

  /** Whether each peer has a /24 network of its own, as pods on different machines do. */
  readonly #isSpread: boolean;

  /** @param spreadSeed - a random seed. With it, no two peers look near */
  constructor(tuning: PeerTuning = {}, spreadSeed?: number) {
    super({
      isSigning: false,
      bandwidth: "unlimited",
      ...(spreadSeed === undefined ? {} : { randomSeed: spreadSeed, latencyMs: [1, 5] }),
    });
    this.#tuning = tuning;
    this.#isSpread = spreadSeed !== undefined;
    const self = { contact: { id: idOf(999), address: seedAddress }, epoch: this.network.now, network: "test" };
    this.network.start(seedAddress, (effects, random) => new SeedCore(self, seedDefaults, random, effects));
  }

  static of(dialable: number, others: number, barrier: Barrier = "drop", tuning?: PeerTuning): Promise<Scene> {
    return new Scene(tuning).#fill(dialable, others, barrier);
  }

  static spread(dialable: number, others: number, randomSeed = 1): Promise<Scene> {
    return new Scene({}, randomSeed).#fill(dialable, others, "drop");
  }

  async #fill(dialable: number, others: number, barrier: Barrier): Promise<Scene> {
    for (let place = 0; place < dialable + others; place++) {
      this.enter(place < dialable ? undefined : barrier);
      await this.run(100);
    }
    await this.run(12_000);
    return this;
  }

  /** The places of the running peers that say that they can't be dialed. */
  get undialable(): number[] {
    return this.members.flatMap(({ peer, process }, place) =>
      process.alive && process.core.peer(peer.id)?.isDialable === false ? [place] : [],
    );
  }

  enter(barrier?: Barrier): Peer {
    const { network } = this;
    const place = this.members.length;
    const machine = this.#isSpread ? joinAddress(`10.1.${place}.2`, 7946)! : addressOf(place + 1);
    if (barrier !== undefined) network.setUndialable(machine, barrier === "refuse" ? "refuse" : "drop");
    const contact = { id: idOf(place + 1), address: barrier === "same" ? privateAddress : machine };
    const member = new VirtualPeer(network, {
      self: { contact, epoch: network.now, network: "test", testsAddress: true },
      machine,
      config: peerConfig(this.#tuning),
      makeClassic: virtualClassicSide,
      beginning: { seeds: [seedAddress], peers: [] },
      onActivity: () => {},
      settle: async () => 0,
    });
    this.members.push(member);
    const { peer } = member;
    peer.answer("ping", () => "pong");
    peer.on("undialable", () => this.said.push(`undialable ${place}`));
    for (const type of ["suspect", "dead"] as const) {
      peer.on(type, (event) => this.said.push(`${type} ${this.peers.findIndex(({ id }) => id === event.peer.id)}`));
    }
    return peer;
  }

  get suspicions(): string[] {
    return [...new Set(this.said.filter((one) => !one.startsWith("undialable")))];
  }

  async timeOf(promise: Promise<unknown>): Promise<number> {
    const start = this.network.now;
    await this.until(promise);
    return this.network.now - start;
  }

  /** Kills a peer. @returns the time until all others say that it is dead */
  timeToDeath(victim: Peer, kill = () => this.of(victim).crash()): number {
    const start = this.network.now;
    const others = this.members.filter(({ peer, process }) => peer !== victim && process.alive);
    kill();
    this.network.runUntil(() => others.every(({ process }) => process.core.peer(victim.id)?.status === "dead"), 60_000);
    return this.network.now - start;
  }
}

describe.each<[number, number, Barrier]>([
  [5, 3, "drop"],
  [5, 3, "refuse"],
  [1, 8, "same"],
  [30, 20, "drop"],
])("%i peers that can be dialed, and %i that can't (%s)", (dialable, others, barrier) => {
  test("each undialable peer reports its state once, all peers learn it, and none is suspected", async () => {
    const scene = await Scene.of(dialable, others, barrier);
    await scene.run(60_000);
    const places = Array.from({ length: others }, (_, index) => `undialable ${dialable + index}`);
    expect(scene.said.toSorted()).toEqual(places.sort());
    for (const peer of scene.peers) {
      const states = peer.peers();
      expect(states.map(({ status, tags }) => [status, tags])).toEqual(scene.peers.map(() => ["alive", {}]));
      expect(states.filter(({ isDialable }) => !isDialable)).toHaveLength(others);
    }
  });

  test("requests, messages and maps pass between all kinds of peers without long waits", async () => {
    const scene = await Scene.of(dialable, others, barrier);
    const [open, hidden, alsoHidden] = [scene.peers[0]!, scene.peers.at(-1)!, scene.peers.at(-2)!];
    const pairs = [
      [alsoHidden, hidden],
      [open, alsoHidden],
      [hidden, open],
    ] as const;
    for (const [from, to] of pairs) {
      const news = to.subscribe(from.id);
      const times = [await scene.timeOf(news.ready())];
      void from.publish(from.id, "unretained", { retain: false });
      times.push(await scene.timeOf(news.next()));
      void from.send(to.id, from.id, "direct");
      times.push(await scene.timeOf(news.next()));
      void from.publish(from.id, "retained");
      times.push(await scene.timeOf(news.next()));
      const asking = from.ask("ping", "");
      times.push(await scene.timeOf(asking));
      expect((await asking).answers).toHaveLength(dialable + others - 1);
      expect(Math.max(...times), times.join()).toBeLessThan(500);
      void from.latest("settings").set("writer", from.id);
      await scene.run(500);
      expect(to.latest("settings").get("writer")?.text()).toBe(from.id);
    }
    expect(scene.suspicions).toEqual([]);
  });

  test("a killed peer is declared dead everywhere within 1 s, and a frozen one within 4.5 s", async () => {
    const scene = await Scene.of(dialable, others, barrier);
    const [killed, frozen] = scene.peers.slice(-2) as [Peer, Peer];
    expect(scene.timeToDeath(killed)).toBeLessThan(1_000);
    await scene.run(3_000);
    expect(scene.timeToDeath(frozen, () => scene.of(frozen).process.freeze())).toBeLessThan(4_500);
  });
});

test("no peer is suspected when a NAT forgets its connections, or a relay is killed or frozen", async () => {
  const scene = await Scene.of(5, 5);
  await scene.until(scene.peers[9]!.ask("ping", ""));
  scene.network.resetLinks(scene.peers[9]!.address);
  await scene.run(10_000);
  scene.members[0]!.crash();
  await scene.run(10_000);
  scene.members[1]!.process.freeze();
  await scene.run(20_000);
  expect(scene.suspicions.sort()).toEqual(["dead 0", "dead 1", "suspect 0", "suspect 1"]);
  expect(await scene.timeOf(scene.peers[8]!.ask("ping", ""))).toBeLessThan(500);
});

test("no other peer is suspected when a relay in use freezes, even with a latency of 30 ms", async () => {
  for (const place of [0, 1, 2]) {
    const scene = await Scene.of(3, 9);
    scene.network.setLatency([30, 30]);
    await scene.run(10_000);
    scene.members[place]!.process.freeze();
    await scene.run(20_000);
    expect(scene.suspicions).toEqual([`suspect ${place}`, `dead ${place}`]);
  }
});

test.each([1, 2, 3])("a frozen relay delays nothing once it is dead (random seed %i)", async (randomSeed) => {
  const scene = await Scene.spread(3, 8, randomSeed);
  await scene.until(Promise.all(scene.peers.map((peer) => peer.ask("ping", ""))));
  scene.members[0]!.process.freeze();
  await scene.run(10_000);
  expect(await scene.timeOf(Promise.all(scene.peers.slice(1).map((peer) => peer.ask("ping", ""))))).toBeLessThan(500);
  expect(scene.suspicions).toEqual(["suspect 0", "dead 0"]);
});

describe.each(["crash", "freeze"])("during the %s of a relay", (fault) => {
  test.each([0, 1, 2])("requests, jobs, maps and unretained messages all arrive (relay %i)", async (relay) => {
    const scene = await Scene.spread(3, 6);
    const [from, to] = scene.peers.slice(-2) as [Peer, Peer];
    const done: string[] = [];
    const heard: string[] = [];
    to.answer("echo", (question) => question.text());
    to.work("job", (job) => void done.push(job.text()));
    const news = to.subscribe("news");
    void (async () => {
      for await (const message of news) heard.push(message.text());
    })();
    await scene.until(news.ready());
    await scene.run(1_000);
    const texts = Array.from({ length: 32 }, (_, index) => `${index}`);
    const answers: Promise<string>[] = [];
    const others: Promise<unknown>[] = [];
    for (const text of texts) {
      answers.push(from.request("echo", text, { timeoutMs: 10_000 }).then((answer) => answer.text()));
      others.push(from.dispatch("job", text), from.publish("news", text, { retain: false }));
      from.latest("map").set(text, text);
      if (text === "4" && fault === "crash") scene.members[relay]!.crash();
      else if (text === "4") scene.members[relay]!.process.freeze();
      await scene.run(250);
    }
    expect(await scene.until(Promise.all(answers))).toEqual(texts);
    await scene.until(Promise.all(others));
    await scene.run(1_000);
    expect(done.toSorted()).toEqual(texts.toSorted());
    expect(heard).toEqual(texts);
    expect(texts.map((text) => to.latest("map").get(text)?.text())).toEqual(texts);
    expect(scene.suspicions).toEqual([`suspect ${relay}`, `dead ${relay}`]);
  });
});

seededRuns(
  "in nine of ten runs, nobody is suspected when eight start at once beside the only peer that can be dialed",
  10,
  async (randomSeed) => {
    const { suspicions } = await Scene.spread(1, 8, randomSeed);
    expect(suspicions.filter((event) => event.startsWith("dead"))).toEqual([]);
    statistically(() => expect(suspicions).toEqual([]));
  },
  { share: 0.9 },
);

describe("six peers that only one outsider can't dial", () => {
  async function cluster(): Promise<Scene> {
    const scene = await Scene.spread(1, 0);
    for (let count = 0; count < 6; count++) {
      scene.network.setUndialable(scene.enter().address, "drop", scene.peers[0]!.address);
      await scene.run(3_000);
    }
    await scene.run(30_000);
    expect(scene.undialable).toEqual([1, 2, 3, 4, 5, 6]);
    return scene;
  }

  test("do not use the outsider as a relay", async () => {
    const scene = await cluster();
    scene.network.resetLinks(scene.peers[6]!.address);
    await scene.run(5_000);
    scene.members[0]!.process.freeze();
    const to = scene.peers.slice(1);
    expect(await scene.timeOf(Promise.all(to.map(({ id }) => scene.peers[6]!.send(id, "t", ""))))).toBeLessThan(100);
  });

  test("still find each other when it is gone, and become dialable", async () => {
    const scene = await cluster();
    scene.network.partition([[scene.peers[0]!.address]]);
    scene.members[0]!.process.freeze();
    for (const place of [3, 4, 5]) {
      scene.network.resetLinks(scene.peers[place]!.address);
      await scene.run(4_000);
    }
    await scene.run(60_000);
    expect(scene.undialable).toEqual([]);
    expect(scene.suspicions).toEqual(["suspect 0", "dead 0"]);
  });
});

test("a peer with a forwarded port is dialable, even if a peer behind the same NAT can't dial it", async () => {
  const scene = await Scene.spread(1, 0);
  const inside = scene.enter();
  scene.network.setUndialable(inside.address, "drop", scene.peers[0]!.address);
  await scene.run(100);
  scene.network.setUndialable(scene.enter().address, "drop", inside.address);
  await scene.run(120_000);
  expect(scene.undialable).toEqual([1]);
  expect(scene.said).toEqual(["undialable 1"]);
});

test("a living peer that hangs up on every new link is suspected at worst", async () => {
  const scene = await Scene.of(12, 0, "drop", { broadcast: { straightPeersMax: 0 } });
  const { core } = scene.members[11]!.process;
  // As if it had too many handshakes: it closes what others dial, and keeps the links that it has.
  const linkUp = core.linkUp.bind(core);
  core.linkUp = (now, link, remote, dialect) => {
    linkUp(now, link, remote, dialect);
    if (splitAddress(remote).port > 49_000) core.linkEnded(now, link);
  };
  await scene.run(120_000);
  expect(scene.suspicions).toEqual(["suspect 11"]);
});

test("two undialable peers that can dial each other need no relay", async () => {
  const scene = await Scene.of(1, 8);
  for (const { address } of scene.peers) scene.network.setUndialable(address, undefined);
  scene.frames = [];
  const { answers } = await scene.until(scene.peers[8]!.ask("ping", ""));
  expect([answers.length, scene.count(["call"])]).toEqual([8, 0]);
});

test("a seed does not send a newcomer to peers that can't be dialed", async () => {
  const scene = await Scene.of(2, 10);
  scene.frames = [];
  const newcomer = scene.enter();
  expect(await scene.timeOf(newcomer.once("joined"))).toBeLessThan(200);
  const named = scene.frames.flatMap(({ message, to }): Address[] =>
    message.type === "registered" && to === newcomer.address ? message.contacts.map(({ address }) => address) : [],
  );
  expect(named.sort()).toEqual([addressOf(1), addressOf(2)]);
});

test("a peer whose port is opened later becomes dialable, and keeps its tags throughout", async () => {
  const scene = await Scene.of(3, 1);
  const [other, peer] = [scene.peers[0]!, scene.peers[3]!];
  const state = () => other.peers().find(({ id }) => id === peer.id);
  peer.setTags({ role: "worker" });
  await scene.run(1_000);
  expect(state()).toMatchObject({ isDialable: false, tags: { role: "worker" } });
  scene.network.setUndialable(peer.address, undefined);
  await scene.run(60_000);
  expect(state()).toMatchObject({ isDialable: true, tags: { role: "worker" } });
  expect(scene.said).toEqual(["undialable 3"]);
});

test("a peer that ends up behind a firewall later learns that from an accusation", async () => {
  const scene = await Scene.of(12, 0, "drop", { broadcast: { straightPeersMax: 0 } });
  scene.network.setUndialable(scene.peers[11]!.address, "refuse");
  await scene.run(60_000);
  expect(scene.said).toContain("undialable 11");
  scene.said.length = 0;
  await scene.run(60_000);
  expect(scene.said).toEqual([]);
});

test("a killed undialable peer is also detected with neighbors-only member lists", async () => {
  const scene = await Scene.of(4, 1, "drop", { directory: { directory: "neighbors" } });
  await scene.run(30_000);
  expect(scene.said).toEqual(["undialable 4"]);
  expect(scene.timeToDeath(scene.peers[4]!)).toBeLessThan(1_000);
});

test("a test network supports undialable peers", async () => {
  await using network = await createTestNetwork({ peers: 2 });
  const peer = network.addPeer({ dialable: false });
  const { address, message } = await network.until(peer.once("undialable"));
  expect(address).toBe(peer.address);
  expect(message).toContain(`cannot dial this peer at ${address}: no answer comes`);
});
