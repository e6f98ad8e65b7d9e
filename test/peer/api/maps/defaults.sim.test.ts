/** `setDefault` under random starts, stops and partitions. */
import { expect } from "vitest";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { createTestNetwork } from "../../../../src/sim/test-network.ts";
import { Dice } from "../../../../tools/checker/common/dice.ts";
import { seededRuns } from "../../../support/seeded.ts";
import { limitAt, release } from "./releases.ts";

seededRuns(
  "after any restarts and partitions, all peers have the set or the youngest default",
  30,
  async (randomSeed) => {
    const dice = new Dice(randomSeed);
    const directories = dice.pick([["a"], ["a", "b", "c"]]);
    await using network = await createTestNetwork({ peers: 0, dataDir: directories, seeds: 1, randomSeed });
    const running = new Map<Peer, string | undefined>();
    let written: { readonly value: string | undefined } | undefined;
    const start = (limit: string | undefined, dataDir: string) => running.set(release(network, limit, dataDir), limit);
    for (let step = 0; step < 14; step++) {
      const peer = running.size === 0 ? undefined : dice.pick([...running.keys()]);
      if (peer === undefined || dice.oneIn(2)) start(dice.pick(["1", "2", "3", undefined]), dice.pick(directories));
      else if (dice.oneIn(4)) network.partition([peer]);
      else if (written === undefined && dice.oneIn(12)) {
        written = { value: dice.pick(["set", undefined]) };
        const settings = peer.latest("settings");
        if (written.value === undefined) settings.delete("limit");
        else settings.set("limit", written.value);
        await network.advance(3_000);
      } else {
        running.delete(peer);
        if (dice.oneIn(2)) network.crash(peer);
        else await network.until(peer.close());
      }
      await network.advance(dice.pick([1, 100, 5_000, 40_000]));
    }
    network.heal();
    for (const directory of directories) start(undefined, directory);
    await network.advance(200_000);
    const [first, ...others] = Array.from(running.keys(), limitAt);
    expect(others).toEqual(others.map(() => first));
    const youngest = [...running.values()].findLast((limit) => limit !== undefined);
    if (written !== undefined) expect(first).toBe(written.value);
    else if (youngest !== undefined) expect(first).toBe(youngest);
  },
);
