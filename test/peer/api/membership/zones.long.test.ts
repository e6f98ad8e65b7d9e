import { describe, expect, test } from "vitest";
import { createTestNetwork, type Peer, type TestNetwork } from "../../../../src/index.ts";

const keys = Array.from({ length: 100 }, (_, index) => `key ${index}`);

async function started(network: TestNetwork, zones: readonly (string | undefined)[]): Promise<Peer[]> {
  const peers = zones.map((zone) => network.addPeer({ zone }));
  await network.advance(3_000);
  return peers;
}

describe("the option zone", () => {
  test("other peers see the zone as a field and not as a tag, also after setTags", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    const [zoned, plain] = (await started(network, ["eu-west-1a", undefined])) as [Peer, Peer];
    zoned.setTags({ role: "cache" });
    await network.advance(1_000);
    const [seen] = plain.peers({ where: { isSelf: false } });
    expect([seen!.zone, seen!.tags]).toEqual(["eu-west-1a", { role: "cache" }]);
    expect("zone" in zoned.peers({ where: { isSelf: false } })[0]!).toBe(false);
  });

  test("an invalid zone and the reserved tag are refused", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    for (const zone of ["", "$(ZONE)", "a b", "z".repeat(64), 7, null]) {
      expect(() => network.addPeer({ zone: zone as string })).toThrow("zone must be a name of 1 to 63");
    }
    expect(() => network.addPeer({ tags: { "hearsay.zoneName": "a" } })).toThrow("use the option zone");
  });

  test("tags that programs already used for their zones stay ordinary tags, also beside the option", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    const tags = { "hearsay.zone": "rack 7", zone: "eu" };
    const [plain, zoned] = [network.addPeer({ tags }), network.addPeer({ zone: "a" })];
    zoned.setTags(tags);
    await network.advance(3_000);
    for (const peer of [plain, zoned]) {
      const seen = peer.peers({ where: { tags } }).map((state) => [state.id, [state.zone, state.tags]]);
      expect(Object.fromEntries(seen)).toEqual({ [plain.id]: [undefined, tags], [zoned.id]: ["a", tags] });
    }
  });

  test("a peer counts only the bytes that it sends to peers of other zones", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    const [sender, ...others] = (await started(network, ["a", "a", undefined, "b"])) as [Peer, ...Peer[]];
    const counted = [];
    for (const other of others) {
      other.listen("file", () => {});
      const before = sender.counters().crossZoneBytes!;
      await network.until(sender.send(other.id, "file", new Uint8Array(100_000)));
      counted.push(Math.round((sender.counters().crossZoneBytes! - before) / 10_000));
    }
    expect(counted).toEqual([0, 0, 10]);
    expect("crossZoneBytes" in others[1]!.counters()).toBe(false);
  });
});

describe("owners that are spread over zones", () => {
  const spread = { spread: "zones" } as const;

  test("every zone has one owner before any has two, and the first owner stays the same", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    const peers = await started(network, [..."aaaabbcc"]);
    for (const key of keys) {
      const owners = peers[0]!.owners(key, 7, spread);
      const zones = owners.map(({ zone }) => zone);
      expect([zones.slice(0, 3).sort(), zones.slice(3, 6).sort(), zones[6]]).toEqual([[..."abc"], [..."abc"], "a"]);
      expect(owners[0]!.id).toBe(peers[0]!.owner(key)!.id);
      expect(peers[7]!.owners(key, 3, spread).map(({ id }) => id)).toEqual(owners.slice(0, 3).map(({ id }) => id));
    }
  });

  test("zones do not change the owners without the option, and the option does not change them without zones", async () => {
    const ownersIn = async (zones: (string | undefined)[], options = {}) => {
      await using network = await createTestNetwork({ peers: 0 });
      const peers = zones.map((zone, index) => network.addPeer({ zone, stableName: `cache-${index}` }));
      await network.advance(3_000);
      return keys.map((key) => peers[0]!.owners(key, 3, options).map(({ stableName }) => stableName));
    };
    const plain = await ownersIn(Array(5).fill(undefined));
    expect(await ownersIn([..."aabbc"])).toEqual(plain);
    expect(await ownersIn(Array(5).fill(undefined), spread)).toEqual(plain);
  });

  test("the filter applies first, and another value of spread is refused", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    const [peer] = await started(network, [..."aabc"]);
    const owners = peer!.owners("key", 3, { ...spread, where: ({ zone }) => zone !== "c" });
    expect(owners.map(({ zone }) => zone).sort()).toEqual([..."aab"]);
    expect(() => peer!.owners("key", 3, { spread: "racks" as "zones" })).toThrow("spread");
  });
});

describe("requests without a key", () => {
  /** A caller in zone a, and two responders in each of three zones that take this long for a request. */
  async function service(network: TestNetwork, handlerMs: number, isSerial = false) {
    const [caller, ...responders] = (await started(network, [..."aaabbcc"])) as [Peer, ...Peer[]];
    const running: { at: number; finish: () => void }[] = [];
    for (const [index, responder] of responders.entries()) {
      let freeAt = 0;
      responder.answer("where", async () => {
        freeAt = Math.max(network.now, isSerial ? freeAt : 0) + handlerMs;
        await new Promise<void>((finish) => running.push({ at: freeAt, finish }));
        return "aabbcc"[index]!;
      });
    }
    await network.advance(1_000);
    /** Makes a request every few milliseconds. @returns the share that zone a has answered */
    const localShare = async (count: number, everyMs: number, options = {}): Promise<number> => {
      const zones: string[] = [];
      for (let ms = 0; zones.length < count; ms++) {
        if (ms % everyMs === 0 && ms / everyMs < count)
          void caller.request("where", "", options).then((answer) => zones.push(answer.text()));
        for (const one of running.splice(0)) one.at <= network.now ? one.finish() : running.push(one);
        await network.advance(1);
        expect(ms).toBeLessThan(20_000);
      }
      return zones.filter((zone) => zone === "a").length / count;
    };
    return { caller, responders, localShare };
  }

  test("stay in the caller's zone from the first one on", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    expect(await (await service(network, 1)).localShare(20, 50)).toBe(1);
  });

  test("stay there while its responders run many at once without slowing down", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    const { localShare } = await service(network, 100);
    await localShare(200, 4);
    // One request in 200 measures the other zones.
    expect(await localShare(200, 4)).toBeGreaterThanOrEqual(0.995);
  });

  test("also go to other zones while requests queue in the caller's, and return afterwards", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    const { localShare } = await service(network, 40, true);
    // Two responders can take half of this load.
    expect(await localShare(200, 10)).toBeLessThan(0.6);
    expect(await localShare(10, 100)).toBe(1);
  });

  test("go to other zones once the responders of the caller's have gone", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    const { responders, localShare } = await service(network, 1);
    await network.until(responders[0]!.drain());
    network.crash(responders[1]!);
    await network.advance(5_000);
    expect(await localShare(10, 50)).toBe(0);
  });

  /**
   * Callers in zone a that make one request at a time, one responder there, and four in zone b.
   *
   * @param durationOf - how long the responder with this index takes for its next request. Index 0 is in zone a
   */
  async function oneAtATime(network: TestNetwork, callerCount: number, durationOf: (index: number) => number) {
    const peers = await started(network, [..."abbbb", ..."a".repeat(callerCount)]);
    const timers: { at: number; fire: () => void }[] = [];
    const sleep = (ms: number) => new Promise<void>((fire) => timers.push({ at: network.now + ms, fire }));
    for (const [index, responder] of peers.slice(0, 5).entries())
      responder.answer("where", () => sleep(durationOf(index)).then(() => (index === 0 ? "local" : "remote")));
    await network.advance(1_000);
    /** Makes requests for this long, and gives each up after a second. @returns the outcomes */
    return async (forMs: number, limit: "timeout" | "signal" = "timeout"): Promise<string[]> => {
      const outcomes: string[] = [];
      const endsAt = network.now + forMs;
      let running = callerCount;
      const call = async (caller: Peer) => {
        while (network.now < endsAt) {
          const controller = new AbortController();
          void sleep(1_000).then(() => controller.abort());
          const options = limit === "signal" ? { signal: controller.signal } : { timeoutMs: 1_000 };
          const answer = await caller.request("where", "", options).catch(() => undefined);
          outcomes.push(answer?.text() ?? "failed");
          await sleep(100);
        }
        running--;
      };
      for (const caller of peers.slice(5)) void call(caller);
      while (running > 0) {
        await network.advance(20);
        for (const timer of timers.splice(0)) timer.at <= network.now ? timer.fire() : timers.push(timer);
      }
      return outcomes;
    };
  }

  const shareOf = (outcome: string, all: string[]) => all.filter((one) => one === outcome).length / all.length;

  test.each(["timeout", "signal"] as const)(
    "that end by their %s at a stuck responder of the caller's zone go to all zones until it has recovered",
    async (limit) => {
      await using network = await createTestNetwork({ peers: 0 });
      let localMs = 0;
      const run = await oneAtATime(network, 1, (index) => (index === 0 ? localMs : 0));
      expect(shareOf("local", await run(1_000, limit))).toBe(1);
      localMs = 2_000;
      // Without zones, one request in five goes to the stuck responder.
      expect(shareOf("failed", await run(15_000, limit))).toBeLessThan(0.4);
      localMs = 0;
      await run(15_000, limit);
      expect(shareOf("local", await run(2_000, limit))).toBe(1);
    },
  );

  test("leave a responder that is much slower than those of other zones, and return once it has recovered", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    let localMs = 40;
    // These answers come well within the timeout, and one request at a time never queues.
    const run = await oneAtATime(network, 1, (index) => (index === 0 ? localMs : 40));
    await run(2_000);
    localMs = 300;
    await run(15_000);
    expect(shareOf("local", await run(10_000))).toBeLessThan(0.4);
    localMs = 40;
    await run(4_000);
    expect(shareOf("local", await run(3_000))).toBe(1);
  });

  test("do not keep timing out in the queue that many callers of one zone share", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    const freeAt = [0, 0, 0, 0, 0];
    const run = await oneAtATime(network, 8, (index) => {
      freeAt[index] = Math.max(freeAt[index]!, network.now) + 150;
      return freeAt[index] - network.now;
    });
    await run(3_000);
    expect(shareOf("failed", await run(5_000))).toBe(0);
  });

  test("a request with a key still goes to the key's owner in any zone", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    const { caller, localShare } = await service(network, 1);
    const key = keys.find((one) => caller.owner(one, { where: { isSelf: false } })!.zone === "b");
    expect(await localShare(5, 50, { key })).toBe(0);
  });
});
