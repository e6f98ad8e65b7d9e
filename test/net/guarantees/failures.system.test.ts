import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { Actors, type Kind, type Played } from "../actors.js";
import { lackingOf, started, untilAll } from "../played.js";
import { longStop, playStoppedPeer, shortStop, toldOf } from "./stopped-peer.js";

const isLong = Boolean(process.env.HEARSAY_LONG);
const payloadBytes = 256;

describe.each<Kind>(["in one process", "as processes"])("peers %s", (kind) => {
  const actors = new Actors(kind);

  // Each in the way that shows more; the long tests do both in both ways.
  const peers = isLong ? 20 : 8;
  test.runIf(isLong || kind === "as processes")(
    `half of ${peers} peers are killed in the middle of a stream: the others miss nothing of it`,
    async () => {
      const rate = isLong ? 500 : 200;
      const played = await started(actors, peers);
      const [source, ...others] = played as [Played, ...Played[]];
      const streaming = source.stream({ rate, forMs: 4_000, payloadBytes });
      await sleep(2_000);
      await Promise.all(others.filter((_one, index) => index % 2 === 0).map((one) => one.kill()));
      const survivors = [source, ...others.filter((_one, index) => index % 2 === 1)];
      const { published, failed } = await streaming;
      expect({ published, failed }).toEqual({ published: 4 * rate, failed: {} });
      const due = new Map([[source.id, published]]);
      const reports = await untilAll(survivors, (report) => lackingOf(report, due) === 0, "all of it has come");
      for (const { faults, gaps } of reports) expect({ faults, gaps }).toEqual({ faults: [], gaps: [] });
      const phases = await Promise.all(survivors.map((one) => one.phase()));
      if (isLong) console.log(kind, "killed half of 20:", JSON.stringify(phases.map(({ p99Ms }) => p99Ms)));
    },
  );

  const scene = isLong ? longStop(kind) : shortStop;
  test.runIf(isLong || kind === "in one process")(
    `one of ${scene.peers} peers is stopped for ${scene.stopMs + scene.settleMs} ms: the others lose nothing, and it gets the rest or a gap`,
    async () => {
      const { failed, before, during, caughtUpMs, resumed, running } = await playStoppedPeer(kind, scene);
      if (isLong) console.log(kind, JSON.stringify({ ...scene, before, during, caughtUpMs, unlinks: resumed.unlinks }));
      expect(failed).toEqual([{}, {}]);
      expect(resumed.missed).toBe(toldOf(resumed));
      for (const { faults, gaps } of running) expect({ faults, gaps }).toEqual({ faults: [], gaps: [] });
      if (isLong) {
        // Judged on a quiet machine only. Where a millisecond is the usual, one more is no harm.
        expect(caughtUpMs).toBeLessThan(5_000);
        expect(during.rate).toBeGreaterThan(0.8 * Math.min(before.rate, scene.rate));
        expect(during.medianMs).toBeLessThan(2 * before.medianMs + 20);
      }
      expect(during.usedBytes - before.usedBytes).toBeLessThan(10_000_000 * running.length);
    },
  );
});
