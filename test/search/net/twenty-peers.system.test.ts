import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { type Program, Programs } from "../../interop/programs.js";
import { patienceMs, until } from "../../support/patience.js";
import { freePorts } from "../../support/ports.js";

test.each([1, 2, 3])(
  "20 classic processes start 0.2 s apart, and each message reaches all that had joined, once (run %i)",
  async () => {
    const { expected, missing, double } = await runProcesses();
    expect(missing, `of ${expected}`).toEqual([]);
    expect(double).toEqual([]);
  },
);

async function runProcesses(): Promise<{ expected: number; missing: string[]; double: string[] }> {
  const pace = { messages: 10, everyMs: 1_000, livenessMs: 13_000 };
  const programs = new Programs();
  try {
    const [one, two, three, ...ports] = await freePorts(23);
    const seeds = await Promise.all([one!, two!, three!].map((port) => programs.seed("ours", port)));
    const starts: Promise<Program>[] = [];
    for (const port of ports) {
      starts.push(programs.peer("ours", port, seeds, pace));
      await sleep(200);
    }
    const peers = await Promise.all(starts);
    const own = () => peers.flatMap((peer) => peer.told("gossip").filter((event) => event.own === true));
    await until(() => own().length === peers.length * pace.messages, "all is published");
    const joinedAt = new Map(peers.map((peer) => [peer, Date.parse(peer.told("joined")[0]!.time)]));
    const due = own().flatMap((event) => {
      const text = String(event.text);
      // The clocks of two processes agree to a few milliseconds.
      const publishedAt = Date.parse(event.time) - 5;
      return peers.filter((peer) => joinedAt.get(peer)! < publishedAt).map((peer) => ({ text, peer }));
    });
    const missing = () => {
      const heard = new Map(peers.map((peer) => [peer, new Set(peer.told("gossip").map(({ text }) => text))]));
      return due.filter(({ text, peer }) => !heard.get(peer)!.has(text));
    };
    const deadline = performance.now() + patienceMs;
    while (missing().length > 0 && performance.now() < deadline) await sleep(50);
    const double = peers.flatMap((peer) => {
      const texts = peer.told("gossip").map(({ text }) => String(text));
      return texts.filter((text, index) => texts.indexOf(text) !== index);
    });
    const misses = missing().map(({ text, peer }) => `${peer.address} misses ${text}`);
    return { expected: due.length, missing: misses, double };
  } finally {
    await programs.end();
  }
}
