import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { until } from "../support/patience.js";
import { type PeerOnStage, startClassicPeer, startSeed } from "../support/sockets.js";

describe("3 seeds and 20 peers that start 0.2 s apart", () => {
  test("in one process, over real sockets: every message reaches all that had joined by then, each once", async () => {
    const messages = 10;
    const seeds = await Promise.all([1, 2, 3].map(() => startSeed()));
    const addresses = seeds.map(({ address }) => address);
    const stages: PeerOnStage[] = [];
    /** Text → the peers that had joined when it was published. */
    const due = new Map<string, PeerOnStage[]>();
    for (let i = 0; i < 20; i++) {
      const events: PeerOnStage["events"] = [];
      const stage = await startClassicPeer(addresses, {
        config: { messages, messageIntervalMs: 500 },
        onEvent: (event) => {
          events.push(event);
          if (event.type !== "gossip" || !event.own) return;
          due.set(
            event.gossip.text,
            stages.filter(({ peer }) => peer.joined),
          );
        },
      });
      stages.push({ ...stage, events });
      await sleep(200);
    }
    await until(() => due.size === 20 * messages, "all is published");
    const missing = () =>
      [...due].flatMap(([text, peers]) => {
        const without = peers.filter((stage) => !textsOf(stage).includes(text));
        return without.map(({ address }) => `${address} misses ${text}`);
      });
    await until(
      () => missing().length === 0,
      () => missing().join("\n"),
    );
    for (const stage of stages) expect(new Set(textsOf(stage)).size).toBe(textsOf(stage).length);
    for (const { seed } of seeds) expect(new Set(seed.peers()).size).toBe(seed.size);
    expect(seeds.reduce((sum, { seed }) => sum + seed.size, 0)).toBe(20 * 2);
    for (const { warnings } of [...seeds, ...stages]) expect(warnings).toEqual([]);
    // Two-way: whoever is my neighbor has me for one.
    for (const { peer, address } of stages) {
      for (const neighbor of peer.neighbors()) {
        expect(stages.find((other) => other.address === neighbor)!.peer.neighbors()).toContain(address);
      }
    }
  });
});

function textsOf({ events }: PeerOnStage): string[] {
  return events.flatMap((event) => (event.type === "gossip" ? [event.gossip.text] : []));
}
