import { describe, expect, it } from "vitest";
import { localQueues, openQueue } from "../../../src/durable/queue/index.ts";
import { createTestNetwork } from "../../../src/index.ts";
import { seededRuns, statistically } from "../../support/seeded.ts";

/** Machines with two processes each. The first holds the files, and the older machines are the voters. */
async function deployment(names: string, randomSeed = 1) {
  const network = await createTestNetwork({ peers: 1, seeds: 1, latencyMs: [1, 5], randomSeed });
  const client = await network.until(openQueue(network.peers[0], "mail"));
  const processes = new Map();
  const byAddress = new Map<string, string>();
  const codes: string[] = [];
  network.peers[0].on("queue-trouble", () => {});
  for (const name of names) {
    processes.set(name, []);
    for (const _ of [1, 2]) {
      const peer = network.addPeer({ dataDir: name, maxPauseMs: 60_000 });
      peer.on("storage", ({ code }) => codes.push(code));
      await network.until(openQueue(peer, "mail"));
      processes.get(name).push(peer);
      byAddress.set(peer.address, name);
    }
    await network.advance(500);
  }
  await network.advance(6_000);
  const add = () => network.until(client.add("job", { delayMs: 3_600_000, waitMs: 20_000 }));
  await add();
  return {
    network,
    codes,
    holders: (some: string) => [...some].map((name) => processes.get(name)[0]),
    others: (some: string) => [...some].map((name) => processes.get(name)[1]),
    /** The missing voters are in upper case. */
    async voters() {
      const { voters } = (await network.until(client.status())).voting!;
      const nameOf = ({ address, isPresent }) => byAddress.get(address)![isPresent ? "toString" : "toUpperCase"]();
      return voters.map(nameOf).sort().join("");
    },
    async countAfterAdd() {
      await add();
      return network.until(client.count("delayed"));
    },
  };
}

const drain = (peers, options = {}) => Promise.all(peers.map((peer) => peer.drain(options)));

/** Begins drains that last until the returned function is called, as with a long handler. */
function drainSlowly(peers) {
  let finish: (value?: unknown) => void;
  const finished = new Promise((resolve) => {
    finish = resolve;
  });
  for (const peer of peers) peer.onDrain(() => finished);
  const drains = drain(peers, { timeoutMs: 600_000 });
  return () => {
    finish();
    return drains;
  };
}

describe("a standby whose holder drains before the other process of its directory", () => {
  seededRuns("takes no vote from the old voters that drain with it", 4, async (randomSeed) => {
    const { network, codes, holders, others, voters, countAfterAdd } = await deployment("abcdexyz", randomSeed);
    // The seeds move the standbys' drains through the changes of the list.
    const ofVoters = drain([...holders("abc"), ...others("abc")]);
    await network.advance(((randomSeed - 1) % 10) * 10);
    await network.until(Promise.all([ofVoters, drain([...holders("de"), ...others("de")])]));
    await network.advance(5_000);
    expect([await countAfterAdd(), await voters(), codes]).toEqual([2, "xyz", []]);
  });

  seededRuns("passes on a vote that the leader has just given it", 3, async (randomSeed) => {
    const { network, holders, others } = await deployment("abcdxy", randomSeed);
    const [standby] = holders("d");
    const isVoter = () =>
      holders("abc").some((peer) =>
        localQueues(peer)[0]?.status?.voting?.voters.some(({ address }) => address === standby.address),
      );
    const ofVoter = drain([...holders("c"), ...others("c")]);
    for (let step = 0; step < 500 && !isVoter(); step++) await network.advance(1);
    expect(isVoter()).toBe(true);
    await network.until(drain([standby, ...others("d")]));
    expect(isVoter()).toBe(false);
    await network.until(ofVoter);
  });

  seededRuns("leaves the votes with the voters if all machines stop", 3, async (randomSeed) => {
    const { network, holders, others, countAfterAdd } = await deployment("abcde", randomSeed);
    await network.until(drain([...holders("abcde"), ...others("abcde")]));
    for (const dataDir of "abc") await network.until(openQueue(network.addPeer({ dataDir }), "mail"));
    expect(await countAfterAdd()).toBe(2);
  });

  // Any leader that closes just after the voters' calls have arrived waits a second for those, so some runs are slow.
  seededRuns(
    "does not stay as the leader if all holders drain",
    8,
    async (randomSeed) => {
      const { network, holders, countAfterAdd } = await deployment("abcd", randomSeed);
      const ofVoters = drain(holders("abc"));
      const startedAt = network.now;
      await network.until(drain(holders("d")));
      const tookMs = network.now - startedAt;
      await network.until(ofVoters);
      expect(await countAfterAdd()).toBe(2);
      statistically(() => expect(tookMs).toBeLessThan(500));
    },
    { share: 0.8 },
  );

  it.each([300, 90_000])("takes none during a drain of %i ms", async (forMs) => {
    const { network, codes, holders, others, voters, countAfterAdd } = await deployment("abcdexyz");
    const finish = drainSlowly([...holders("de"), ...others("de")]);
    await network.until(drain([...holders("abc"), ...others("abc")]));
    await network.advance(forMs);
    expect(await voters()).toBe("xyz");
    await network.until(finish());
    expect([await countAfterAdd(), codes]).toEqual([2, []]);
  });

  it("still takes a vote that no other machine can, and keeps it for the other process", async () => {
    const { network, holders, others, voters, countAfterAdd } = await deployment("abcd");
    const finish = drainSlowly(holders("d"));
    await network.advance(1_000);
    await network.until(drain([...holders("ab"), ...others("ab")]));
    expect(await countAfterAdd()).toBe(2);
    await network.until(finish());
    expect(await countAfterAdd()).toBe(3);
    expect(await voters()).toMatch(/^[AB]cd$/);
  });

  it("changes no voter, and can get a vote again under its next holder", async () => {
    const { network, codes, holders, others, voters } = await deployment("abcde");
    await network.until(drain(holders("d")), { limitMs: 100 });
    await network.advance(5_000);
    expect(await voters()).toBe("abc");
    await network.until(drain([...holders("c"), ...others("c")]));
    expect([await voters(), codes]).toEqual(["abd", []]);
  });

  it.each([25_000, 500])("waits only briefly for a stalled leader, with a timeout of %i ms", async (timeoutMs) => {
    /** Any peer's close waits a while for its stalled neighbors, so the other process is the control. */
    async function drainMsOf(role: "holders" | "others") {
      const world = await deployment("abcd");
      const { network } = world;
      for (const peer of world.holders("abc")) network.freeze(peer);
      const startedAt = network.now;
      await network.until(drain(world[role]("d"), { timeoutMs }));
      return network.now - startedAt;
    }
    expect((await drainMsOf("holders")) - (await drainMsOf("others"))).toBeLessThanOrEqual(1_000);
  });

  it("does not fail a drain that has no time to wait", async () => {
    const { network, holders } = await deployment("abcd");
    await expect(network.until(drain(holders("d"), { timeoutMs: 0 }))).resolves.toHaveLength(1);
  });

  it("does not wait for a majority that is gone", async () => {
    const { network, holders, others } = await deployment("abcd");
    for (const peer of [...holders("ab"), ...others("ab")]) network.crash(peer);
    await network.advance(15_000);
    await expect(network.until(drain(holders("d")), { limitMs: 100 })).resolves.toHaveLength(1);
  });
});

it("reports no kept vote if a process ends while its directory's holder is still passing the vote on", async () => {
  const { network, codes, holders, others, voters } = await deployment("abcwxyz");
  await network.until(drain([...holders("abc"), ...others("abc")]));
  expect([await voters(), codes]).toEqual(["wxy", []]);
});
