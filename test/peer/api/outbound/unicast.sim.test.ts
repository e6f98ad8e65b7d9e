import { describe, expect, test } from "vitest";
import { json } from "../../../../src/peer/api/messages/payload.ts";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { createTestNetwork, type TestNetwork } from "../../../../src/sim/test-network.ts";
import { seededRuns } from "../../../support/seeded.ts";

async function networkOf(count: number, randomSeed = 1): Promise<{ network: TestNetwork; peers: readonly Peer[] }> {
  const network = await createTestNetwork({ randomSeed, peers: count });
  await network.advance(5_000);
  return { network, peers: network.peers };
}

describe("a request", () => {
  test("is answered by all other peers, or names those that did not answer", async () => {
    const { network, peers } = await networkOf(10);
    for (const [index, peer] of peers.entries()) {
      if (index < 7) peer.answer("who", async (question) => json({ index, asked: question.text() }));
      else if (index === 7) peer.answer("who", () => Promise.reject(new Error("no idea")));
    }
    const { answers, missing } = await network.until(peers[0]!.ask("who", "you"));
    expect(answers.map((answer) => answer.json<{ index: number }>().index).sort()).toEqual([1, 2, 3, 4, 5, 6]);
    expect(answers[0]!.json()).toMatchObject({ asked: "you" });
    const reasons = new Map(missing.map(({ peer, reason, message }) => [peer.id, `${reason}: ${message}`]));
    expect(reasons.get(peers[7]!.id)).toBe("failed: no idea");
    expect(reasons.get(peers[8]!.id)).toContain("no-handler");
    expect(missing).toHaveLength(3);
  });

  test("ends when each target has answered, died or left, and names the missing ones", async () => {
    const { network, peers } = await networkOf(8);
    for (const peer of peers.slice(0, 5)) peer.answer("who", () => peer.id);
    for (const peer of peers.slice(5)) peer.answer("who", () => new Promise<string>(() => {}));
    network.freeze(peers[3]!);
    network.crash(peers[4]!);
    const began = network.now;
    const asking = peers[0]!.ask("who", "", { timeoutMs: 10_000 });
    await network.advance(500);
    await network.until(peers[5]!.close());
    const { answers, missing } = await network.until(asking);
    expect(answers.map(({ peer }) => peer.id).sort()).toEqual([peers[1]!.id, peers[2]!.id].sort());
    expect(new Map(missing.map(({ peer, reason }) => [peer.id, reason]))).toEqual(
      new Map([
        [peers[3]!.id, "dead"],
        [peers[4]!.id, "dead"],
        [peers[5]!.id, "left"],
        [peers[6]!.id, "timeout"],
        [peers[7]!.id, "timeout"],
      ]),
    );
    expect(network.now - began).toBeLessThan(10_200);
  });

  test("goes to the responder of its exact topic, or else of the longest prefix", async () => {
    const { network, peers } = await networkOf(2);
    for (const topic of ["cache/*", "*", "cache/users/*", "cache/users/7"]) peers[1]!.answer(topic, () => topic);
    const answerTo = async (topic: string) => (await network.until(peers[0]!.ask(topic))).answers[0]!.text();
    const topics = ["cache/users/7", "cache/users/8", "cache/rooms", "news"];
    const answers = [];
    for (const topic of topics) answers.push(await answerTo(topic));
    expect(answers).toEqual(["cache/users/7", "cache/users/*", "cache/*", "*"]);
  });

  test("goes to the selected peers, including the caller, and ends at once if there are none", async () => {
    const { network, peers } = await networkOf(4);
    for (const peer of peers) peer.answer("who", () => peer.id);
    peers[2]!.setTags({ role: "worker" });
    await network.advance(1_000);
    const [asker] = peers as [Peer];
    const asked = async (options: Parameters<Peer["ask"]>[2]) =>
      (await network.until(asker.ask("who", "", options))).answers.map((answer) => answer.text());
    expect(await asked({ where: { tags: { role: "worker" } } })).toEqual([peers[2]!.id]);
    expect(await asked({ to: [asker.id, peers[1]!.id] })).toEqual([asker.id, peers[1]!.id]);
    expect(await asked({ where: { tags: { role: "none" } } })).toEqual([]);
    await expect(network.until(asker.ask("who", "", { to: "f".repeat(32) as never }))).rejects.toMatchObject({
      code: "gone",
    });
  });
});

describe("a message to one peer", () => {
  test("reaches only that peer, once and in order", async () => {
    const { network, peers } = await networkOf(5);
    const [from, to, other] = peers as [Peer, Peer, Peer];
    const heard = to.subscribe("news");
    const elsewhere = other.subscribe("news");
    const sent = Array.from({ length: 200 }, (_, i) => from.send(to.id, "news", String(i)));
    await network.until(Promise.all(sent));
    expect(heard.buffered).toBe(200);
    for (let i = 0; i < 200; i++) {
      const { value } = await heard.next();
      expect([value!.text(), value!.isDirect, value!.origin]).toEqual([String(i), true, from.id]);
    }
    expect(elsewhere.buffered).toBe(0);
  });

  test("goes through a neighbor where the two can't reach each other", async () => {
    const { network, peers } = await networkOf(6);
    const [from, to] = peers as [Peer, Peer];
    const heard = to.subscribe("news");
    network.cut(from, to);
    await network.until(from.send(to.id, "news", "1"));
    await network.until(from.send(to.id, "news", "2"));
    expect(heard.buffered).toBe(2);
  });

  test("is rerouted when the link that it was sent on is stuck", async () => {
    const { network, peers } = await networkOf(6);
    const [from, to] = peers as [Peer, Peer];
    const heard = to.subscribe("news");
    await network.until(from.send(to.id, "news", "1"));
    network.cut(from, to);
    await network.until(from.send(to.id, "news", "2"), { limitMs: 5_000 });
    expect(heard.buffered).toBe(2);
  });

  test("is rejected when its receiver is gone", async () => {
    const { network, peers } = await networkOf(5);
    network.crash(peers[1]!);
    const sending = peers[0]!.send(peers[1]!.id, "news", "");
    await expect(network.until(sending)).rejects.toMatchObject({ code: "gone" });
    await expect(network.until(peers[0]!.send(peers[1]!.id, "news", ""))).rejects.toMatchObject({ code: "gone" });
  });
});

describe("whatever happens to the network", () => {
  seededRuns(
    "each request ends in time and accounts for all its targets, and messages arrive once and in order",
    9,
    async (randomSeed) => {
      const { network, peers } = await networkOf(8, randomSeed);
      const random = seededRandom(randomSeed);
      const asker = peers[0]!;
      const heard = new Map<string, number[]>();
      for (const peer of peers.slice(1)) {
        peer.answer("who", async (question) => question.payload);
        const numbers: number[] = [];
        heard.set(peer.id, numbers);
        void (async () => {
          for await (const message of peer.subscribe("count")) numbers.push(Number(message.text()));
        })();
      }
      const asked: Promise<void>[] = [];
      const sent = new Map<string, { number: number; arrived: boolean }[]>(peers.map(({ id }) => [id, []]));
      const frozen = new Set<Peer>();
      for (let step = 0; step < 120; step++) {
        const before = network.now;
        const present = asker.peers({ where: { status: ["alive", "suspect"], isSelf: false } }).length;
        asked.push(
          asker.ask("who", String(step), { timeoutMs: 5_000 }).then(({ answers, missing }) => {
            expect(answers.length + missing.length).toBe(present);
            expect(network.now - before).toBeLessThanOrEqual(5_050);
            for (const answer of answers) expect(answer.text()).toBe(String(step));
          }),
        );
        const to = peers[1 + random.below(7)]!;
        const letter = { number: step, arrived: false };
        sent.get(to.id)!.push(letter);
        asker.send(to.id, "count", String(step)).then(
          () => {
            letter.arrived = true;
          },
          () => {},
        );
        const dice = random.below(20);
        const victim = peers[1 + random.below(7)]!;
        if (dice === 0) network.crash(victim);
        else if (dice < 3) {
          network.freeze(victim);
          frozen.add(victim);
        } else if (dice < 6) {
          for (const peer of frozen) network.thaw(peer);
          frozen.clear();
        } else if (dice === 6) network.partition(peers.filter(() => random.below(2) === 0));
        else if (dice === 7) network.cut(asker, victim);
        else if (dice < 10) network.heal();
        await network.advance(250);
      }
      network.heal();
      for (const peer of frozen) network.thaw(peer);
      await network.until(Promise.all(asked));
      await network.advance(40_000);
      for (const [id, numbers] of heard) {
        expect(numbers).toEqual([...new Set(numbers)].sort((a, b) => a - b));
        for (const { number, arrived } of sent.get(id)!) if (arrived) expect(numbers).toContain(number);
      }
    },
  );
});

describe("the owner of a key", () => {
  test("is the same on all peers, and only the keys of dead peers move", async () => {
    const { network, peers } = await networkOf(10);
    const keys = Array.from({ length: 1_000 }, (_, i) => `key ${i}`);
    const ownersAt = (peer: Peer) => keys.map((key) => peer.owner(key)!.id);
    const before = ownersAt(peers[0]!);
    for (const peer of peers) expect(ownersAt(peer)).toEqual(before);
    const shares = peers.map(({ id }) => before.filter((owner) => owner === id).length);
    expect(Math.min(...shares)).toBeGreaterThan(60);
    expect(Math.max(...shares)).toBeLessThan(150);
    const told: (string | undefined)[] = [];
    const lost = keys.find((key) => peers[0]!.owner(key)!.id === peers[3]!.id)!;
    peers[0]!.follow(lost, (owner) => told.push(owner?.id));
    expect(told).toEqual([peers[3]!.id]);
    network.crash(peers[3]!);
    await network.advance(5_000);
    const after = ownersAt(peers[0]!);
    for (const [index, owner] of before.entries()) {
      if (owner === peers[3]!.id) expect(after[index]).not.toBe(owner);
      else expect(after[index]).toBe(owner);
    }
    expect(told).toEqual([peers[3]!.id, peers[0]!.owner(lost)!.id]);
  });

  test("moves when the peer that follows it changes its own tags", async () => {
    const { peers } = await networkOf(2);
    const first = peers[0]!;
    const told: (string | undefined)[] = [];
    first.follow("key", (owner) => told.push(owner?.id), { where: { tags: { role: "worker" } } });
    first.setTags({ role: "worker" });
    first.setTags({});
    expect(told).toEqual([undefined, first.id, undefined]);
  });
});

test("if peers know only their neighbors, calls that need the full member list are refused", async () => {
  const network = await createTestNetwork({ peers: 2, config: { directory: { directory: "neighbors" } } });
  const [peer] = network.peers;
  for (const need of [() => peer!.owner("key"), () => peer!.follow("key", () => {}), () => peer!.presence("room")]) {
    expect(need).toThrow(/needs to know all peers: start them with directory: "full"/);
  }
  expect(peer!.latest("config").entries()).toEqual([]);
});
