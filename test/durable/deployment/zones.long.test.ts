/** The spread of a queue's voters over zones. */
import { expect, test } from "vitest";
import { openQueue, type Queue, type QueueOptions } from "../../../src/durable/queue/index.ts";
import { createTestNetwork } from "../../../src/index.ts";

/** Starts one machine for each letter, oldest first. The letter is its zone, and "-" stands for none. */
async function inZones(first: string, options: QueueOptions = {}) {
  const network = await createTestNetwork({ peers: 0, seeds: 1, latencyMs: [1, 2] });
  const zoneAt = new Map<string, string>();
  const queues: Queue[] = [];
  async function start(zones: string) {
    for (const zone of zones) {
      const peer = network.addPeer({ dataDir: `disk-${zoneAt.size}`, ...(zone !== "-" && { zone }) });
      for (const type of ["storage", "queue-trouble"] as const) peer.on(type, () => {});
      zoneAt.set(peer.address, zone);
      queues.push(await network.until(openQueue(peer, "mail", options)));
      await network.advance(1_000);
    }
    await network.advance(5_000);
  }
  await start(first);
  return {
    network,
    start,
    youngest: () => queues.at(-1)!,
    async voterZones() {
      const { voters } = (await network.until(queues.at(-1)!.status())).voting!;
      const zones = voters.map(({ address }) => zoneAt.get(address));
      return zones.sort().join("");
    },
    async lose(zone: string) {
      const lost = network.peers.filter(({ address }) => zoneAt.get(address) === zone);
      network.partition(lost);
      for (const peer of lost) network.crash(peer);
      await network.advance(60_000);
    },
  };
}

test("a queue survives the loss of the zone that has its two oldest directories", async () => {
  const { network, youngest, voterZones, lose } = await inZones("aabbcc");
  await network.until(youngest().add("before"));
  expect(await voterZones()).toBe("abc");
  await lose("a");
  await network.until(youngest().add("after"));
  expect([await voterZones(), (await network.until(youngest().counts())).waiting]).toEqual(["bbc", 2]);
});

test("a zone that appears later takes a vote from the zone that has the most", async () => {
  const { start, voterZones } = await inZones("aaa");
  await start("b");
  expect(await voterZones()).toBe("aab");
  await start("bc");
  expect(await voterZones()).toBe("abc");
});

test("five voters leave no zone of three with a majority", async () => {
  const { voterZones } = await inZones("aaabbbc", { copies: 3 });
  expect(await voterZones()).toBe("aabbc");
});

test.each([
  ["--abc", "abc"],
  ["aab-", "-ab"],
])("a machine without a zone votes only where no further zone can: %s", async (zones, wanted) => {
  const { voterZones } = await inZones(zones);
  expect(await voterZones()).toBe(wanted);
});
