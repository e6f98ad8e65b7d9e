/** What a classic peer says about the cause of its trouble, and with how many seeds it registers after waiting. */
import { describe, expect, test } from "vitest";
import { PeerWarnings } from "../../../src/peer/observe/classic-warnings.ts";
import type { ClassicPeerEvent } from "../../../src/protocol/classic/classic-peer-core.ts";
import type { Address } from "../../../src/protocol/core/model/address.ts";
import type { Conduct } from "./scripted-driver.ts";
import { listing, others, ScriptedPeer, seeds } from "./scripted-peer.ts";

const neighbor = others[0]!;

function warningsOf(peer: ScriptedPeer, seedList: readonly Address[] = [seeds[0]!]): string[] {
  const warnings = new PeerWarnings(seedList);
  return peer.events.flatMap((event) => warnings.of(event));
}

describe("a peer without neighbors", () => {
  test("says that its only neighbor is dead, and not that its requests are refused", () => {
    const peer = new ScriptedPeer().join(listing(neighbor));
    peer.conduct.set(neighbor, "refused");
    peer.run(120_000);
    expect(warningsOf(peer)).toEqual([expect.stringContaining(`the last neighbor, ${neighbor}, is dead`)]);
  });

  test("does not warn if its only neighbor misses one test", () => {
    const peer = new ScriptedPeer().join(listing(neighbor));
    peer.conduct.set(neighbor, "frozen");
    peer.run(20_000);
    peer.conduct.delete(neighbor);
    peer.run(60_000);
    expect(peer.eventsOf("silent")).toHaveLength(1);
    expect(warningsOf(peer)).toEqual([]);
  });

  test.each<[Conduct, string]>([
    ["closed", "none of the listed peers accepts a link"],
    ["refused", "none of the listed peers answers"],
  ])("whose requests are %s says that %s", (conduct, warning) => {
    const peer = new ScriptedPeer();
    peer.conduct.set(neighbor, conduct);
    peer.join(listing(neighbor)).run(60_000);
    expect(warningsOf(peer)).toEqual([expect.stringContaining(warning)]);
  });
});

describe("a peer with a neighbor on another machine", () => {
  function linked(localIp: string | undefined) {
    const peer = new ScriptedPeer();
    peer.localIp = localIp;
    return peer.join(listing(neighbor));
  }
  const liveness = { type: "liveness-request", timestamp: "1", ip: "10.2.0.1" } as const;

  test("names its firewall once if no other machine connects, whatever comes from its own", () => {
    const peer = linked("10.2.0.99");
    peer.say("127.0.0.1:40000" as Address, { ...liveness, ip: "10.2.0.99" });
    peer.run(120_000);
    expect(peer.eventsOf("unreached")).toMatchObject([{ peer: neighbor, at: 16_000 }]);
    expect(warningsOf(peer)).toEqual([expect.stringContaining("its firewall")]);
  });

  test("says nothing if that neighbor tests it 13 s later, as an original does", () => {
    const peer = linked("10.2.0.99");
    peer.run(13_500);
    peer.say(neighbor, liveness);
    peer.run(120_000);
    expect(warningsOf(peer)).toEqual([]);
  });

  test("says nothing if that neighbor's test arrives through a proxy on its own machine", () => {
    const peer = linked("10.2.0.99");
    peer.run(13_500);
    peer.say("127.0.0.6:40000" as Address, { ...liveness, ip: neighbor.split(":")[0]! });
    peer.run(120_000);
    expect(warningsOf(peer)).toEqual([]);
  });

  test("does not blame its firewall if that neighbor has died, or runs on its own machine after all", () => {
    const [bereaved, local] = [linked("10.2.0.99"), linked(undefined)];
    bereaved.conduct.set(neighbor, "refused");
    for (const peer of [bereaved, local]) peer.run(120_000);
    expect([...bereaved.eventsOf("unreached"), ...local.eventsOf("unreached")]).toEqual([]);
  });
});

describe("the advice to start a seed", () => {
  const [local, distant] = ["127.0.0.1:5001" as Address, seeds[0]!];
  const failed = (seed: Address, failure: "silent" | "closed" | "refused"): ClassicPeerEvent => {
    return { type: "seed-failed", seed, failure, answering: 0, majority: 1, retryInMs: 500 };
  };
  const listed: ClassicPeerEvent = { type: "listed", seed: distant, peers: [], renewal: false };

  test.each<[string, Address, ClassicPeerEvent[], number]>([
    ["is given once if nothing listens", local, [failed(local, "refused"), failed(local, "refused")], 1],
    ["is given if another machine has never answered", distant, [failed(distant, "silent")], 1],
    ["is not given for a slow seed on this machine", local, [failed(local, "silent"), failed(local, "closed")], 0],
    ["is not given for a slow seed that has answered before", distant, [listed, failed(distant, "silent")], 0],
    ["is given when a slow seed has stopped", local, [failed(local, "silent"), failed(local, "refused")], 1],
  ])("%s", (_title, seed, events, count) => {
    const warnings = new PeerWarnings([seed]);
    const lines = events.flatMap((event) => warnings.of(event));
    expect(lines.filter((line) => line.startsWith("waiting for a seed"))).toHaveLength(count);
  });
});

describe.each([
  [2, 2],
  [3, 2],
  [4, 3],
  [5, 3],
])("a peer that has waited for %i seeds", (count, majority) => {
  const registeredAt = (peer: ScriptedPeer) => new Set(peer.eventsOf("listed").map(({ seed }) => seed));

  test.each([0, 700, 30_000])(
    `registers with ${majority} if they start %i ms apart, and replaces one that dies`,
    (gapMs) => {
      const peer = new ScriptedPeer().join(...Array<Conduct>(count).fill("refused"));
      peer.run(20_000);
      for (const seed of seeds.slice(0, count)) {
        peer.conduct.set(seed, listing());
        peer.run(gapMs);
      }
      peer.run(120_000);
      expect(registeredAt(peer).size).toBe(majority);
      peer.conduct.set([...registeredAt(peer)][0]!, "refused");
      peer.run(60_000);
      expect(registeredAt(peer).size).toBe(Math.min(count, majority + 1));
    },
  );
});
