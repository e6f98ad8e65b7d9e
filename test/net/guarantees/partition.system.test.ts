import { describe, expect, test } from "vitest";
import type { Kind } from "../actors.js";
import { longPartitions, type PartitionScene, playPartition } from "./partition.js";

const isLong = Boolean(process.env.HEARSAY_LONG);

// Processes that are parted in short tests as well: see namespaces.slow.test.ts.
const kinds: readonly Kind[] = isLong ? ["in one process", "as processes"] : ["in one process"];
const shortPartitions: readonly PartitionScene[] = [
  { peers: 8, partMs: 5_000, links: "silent" },
  { peers: 8, partMs: 3_000, links: "broken" },
];

describe.each(kinds)("peers %s", (kind) => {
  test.each(isLong ? longPartitions : shortPartitions)(
    "$peers, parted for $partMs ms by $links links: afterwards, every peer has every message",
    async (scene) => {
      const { lackingAtPublishers, crossed, healedMs, busyMs, reports } = await playPartition(kind, scene);
      expect(lackingAtPublishers).toBe(0);
      expect(crossed, "the partition holds").toEqual([]);
      for (const { faults, gaps } of reports) expect({ faults, gaps }).toEqual({ faults: [], gaps: [] });
      // New processes first compile the code that heals. On as many machines, they would do that side by side.
      const compilingMs = kind === "as processes" ? busyMs : 0;
      if (isLong) expect(healedMs - compilingMs).toBeLessThan(5_000);
    },
  );
});
