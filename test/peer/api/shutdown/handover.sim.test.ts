/** Peers that leave together lose no confirmed message, and are not declared dead. */

import { expect, test } from "vitest";
import { isExpired, readNote } from "../../../../src/peer/api/messages/message-note.ts";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { successorQuestion } from "../../../../src/protocol/core/fanout/successor.ts";
import { createTestNetwork, type TestNetwork } from "../../../../src/sim/test-network.ts";
import { seededRuns } from "../../../support/seeded.ts";

type PeerOptions = Parameters<TestNetwork["addPeer"]>[0];

interface Fleet {
  /** The peers that leave. */
  readonly scripts: number;
  /** The peers that stay and listen. Default: 1. */
  readonly services?: number;
  /** Whether the services start last and the scripts listen too, so that nothing tells which peers will stay. */
  readonly isDisguised?: boolean;
  readonly latencyMs?: [number, number];
  readonly optionsOf?: (index: number) => PeerOptions;
}

async function startFleet(randomSeed: number, fleet: Fleet) {
  const { isDisguised = false, latencyMs = [1, 2], optionsOf } = fleet;
  const network = await createTestNetwork({ peers: 0, seeds: 1, latencyMs, randomSeed });
  const add = async (count: number, options?: Fleet["optionsOf"]): Promise<Peer[]> => {
    const peers: Peer[] = [];
    for (let index = 0; index < count; index++) {
      peers.push(network.addPeer(options?.(index)));
      await network.advance(10);
    }
    return peers;
  };
  const services = await add(isDisguised ? 0 : (fleet.services ?? 1));
  const scripts = await add(fleet.scripts, optionsOf);
  services.push(...(await add(isDisguised ? (fleet.services ?? 1) : 0)));
  if (isDisguised) for (const script of scripts) script.listen("reports", () => {});
  await network.advance(15_000);
  const seen = { messages: 0, gaps: 0, deaths: 0, unclaimed: 0 };
  for (const service of services) {
    service.listen("*", () => seen.messages++);
    service.on("gap", () => seen.gaps++);
    service.on("dead", () => seen.deaths++);
    service.on("unclaimed", () => seen.unclaimed++);
  }
  await network.advance(1_000);
  /** Waits for the exits, and for any verdict. Then each service must have had this many messages, and nothing else. */
  const expectOnly = async (exits: readonly Promise<unknown>[], messages: number): Promise<void> => {
    await network.until(Promise.all(exits));
    await network.advance(35_000);
    await network.close();
    expect(seen).toEqual({ messages: messages * services.length, gaps: 0, deaths: 0, unclaimed: 0 });
  };
  return { network, services, scripts, expectOnly };
}

async function report(script: Peer, how: "close" | "drain" = "close", count = 1, bytes = 4): Promise<void> {
  for (let sent = 0; sent < count; sent++) await script.publish("reports", new Uint8Array(bytes));
  await script[how]();
}

const fleets: Record<string, Fleet> = {
  "13 scripts": { scripts: 13 },
  "63 scripts": { scripts: 63 },
  "32 scripts that listen too": { scripts: 32, isDisguised: true },
  "16 distant scripts": { scripts: 16, latencyMs: [80, 100] },
  "16 observers": { scripts: 16, optionsOf: () => ({ observer: true }) },
  "16 scripts in three zones": { scripts: 16, optionsOf: (index) => ({ zone: `zone-${index % 3}` }) },
  "16 scripts, half of them behind NAT,": { scripts: 16, optionsOf: (index) => ({ dialable: index % 2 === 0 }) },
};

for (const [name, fleet] of Object.entries(fleets)) {
  seededRuns(`${name} publish and leave at once, and every message arrives`, 2, async (randomSeed) => {
    const { scripts, expectOnly } = await startFleet(randomSeed, fleet);
    const exits = scripts.map((script) => report(script, randomSeed % 2 === 0 ? "drain" : "close"));
    await expectOnly(exits, scripts.length);
  });
}

seededRuns("messages that are too large to send unasked are handed over too", 2, async (randomSeed) => {
  const { scripts, expectOnly } = await startFleet(randomSeed, { scripts: 16 });
  const exits = scripts.map((script) => report(script, "close", 3, 500_000));
  await expectOnly(exits, 48);
});

seededRuns("a successor that closes a moment later hands over what it has taken over", 8, async (randomSeed) => {
  const { network, scripts, expectOnly } = await startFleet(randomSeed, { scripts: 24, isDisguised: true });
  const exits: Promise<void>[] = [];
  for (const [index, script] of scripts.entries()) {
    exits.push(report(script));
    if (index % 6 === 5) await network.advance(4 + 2 * (randomSeed % 8));
  }
  await expectOnly(exits, 24);
});

seededRuns("four peers that stay declare none of forty dead that close at once", 6, async (randomSeed) => {
  const { scripts, expectOnly } = await startFleet(randomSeed, { scripts: 40, services: 4, latencyMs: [10, 50] });
  const exits = scripts.map((script) => script.close());
  await expectOnly(exits, 0);
});

test("a peer that crashes while the others leave is still declared dead", async () => {
  const { network, services, scripts } = await startFleet(1, { scripts: 16, services: 3 });
  const dead: string[] = [];
  services[0]!.on("dead", ({ peer }) => dead.push(peer.id));
  network.crash(services[2]!);
  await network.until(Promise.all(scripts.map((script) => script.close())));
  await network.advance(6_000);
  await network.close();
  expect(dead).toEqual([services[2]!.id]);
});

test.each([17, 64])("all %i peers close within about a second if none stays", async (count) => {
  const { network, scripts } = await startFleet(1, { scripts: count, services: 0 });
  const start = network.now;
  await network.until(Promise.all(scripts.map((script) => report(script))));
  expect(network.now - start).toBeLessThan(1_100);
  await network.close();
});

test("a frozen subscriber does not hold up the handover", async () => {
  const { network, services, scripts, expectOnly } = await startFleet(1, { scripts: 40 });
  await network.until(scripts[0]!.publish("reports", "done"));
  network.freeze(services[0]!);
  const start = network.now;
  await network.until(scripts[0]!.close());
  expect(network.now - start).toBeLessThan(100);
  network.thaw(services[0]!);
  await expectOnly([], 1);
});

test("a peer whose only others are its neighbors closes without a handover", async () => {
  const { network, scripts, expectOnly } = await startFleet(1, { scripts: 2 });
  const start = network.now;
  await network.until(scripts[0]!.close());
  expect(network.now).toBe(start);
  await expectOnly([], 0);
});

test("the question to a successor has expired, so a peer that doesn't know it shows it to no listener", () => {
  expect(isExpired(readNote(successorQuestion.note), () => 1)).toBe(true);
});

seededRuns("a stall of the whole machine does not use up the time for the handover", 2, async (randomSeed) => {
  const { network, services, scripts, expectOnly } = await startFleet(randomSeed, { scripts: 16 });
  await network.until(Promise.all(scripts.map((script) => script.publish("reports", "done"))));
  const exits = scripts.map((script) => script.close());
  await network.advance(1);
  for (const peer of [...services, ...scripts]) network.freeze(peer);
  await network.advance(1_500);
  for (const peer of [...services, ...scripts]) network.thaw(peer);
  await expectOnly(exits, 16);
});
