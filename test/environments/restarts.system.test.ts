import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { Seed } from "../../src/runtime/create-seed.ts";
import type { Report } from "../peer/net/actor.ts";
import { Actors } from "../peer/net/actors.ts";
import { untilAll } from "../peer/net/played.ts";
import { tempFolder } from "../support/cleanup.ts";
import { testRollingRestarts } from "./rolling-restarts.ts";

const actors = new Actors("as processes");
/** For peers that need no process of their own, which start much faster. */
const quick = new Actors("in one process");
// The first start of a process bundles its program synchronously, which would stall the peers in this process.
beforeAll(async () => (await actors.start([])).kill());

let folder: string;
beforeEach(() => {
  folder = tempFolder();
});

const hourMs = 3_600_000;

test.each([
  ["keeps its epoch beside its identity", false],
  ["can write nothing there, and knows but a seed", true],
])(
  "after ten restarts and a clock change, even a newcomer gets all messages of a peer that %s",
  async (_how, isReadOnly) => {
    const identity = join(folder, "peer.pem");
    // Not even root can write the epoch file if a folder has its name.
    if (isReadOnly) await mkdir(`${identity}.epoch`);
    const seed = await Seed.start({ port: 0, host: "127.0.0.1" });
    onTestFinished(() => seed.close());
    const seeds = isReadOnly ? [`127.0.0.1:${seed.port}`] : [];
    const witness = await quick.start([], { peer: { seeds } });
    await witness.join();
    const peers = isReadOnly ? [] : [witness.address];
    const live = async (by: Actors, clockAheadMs: number) => {
      const one = await by.start(peers, { peer: { seeds, identity }, clockAheadMs });
      await one.join();
      expect(await one.stream({ rate: 1_000, forMs: 5, payloadBytes: 10 })).toEqual({ published: 5, failed: {} });
      await one.kill();
    };
    for (let life = 1; life <= 10; life++) await live(quick, 0);
    for (const clockAheadMs of [24 * hourMs, -hourMs]) await live(actors, clockAheadMs);
    const hasAll = ({ heard }: Report) => heard === 60;
    const [{ origins }] = (await untilAll([witness], hasAll, "who was there has heard all lives")) as [Report];
    const epochs = origins.map(({ origin }) => Number(origin.split("/")[1]));
    expect(epochs).toEqual(epochs.toSorted((a, b) => a - b));
    const newcomer = await quick.start([witness.address]);
    await newcomer.join();
    for (const { faults, gaps, origins } of await untilAll([witness, newcomer], hasAll, "so has a newcomer")) {
      expect({ faults, gaps, lives: origins.length }).toEqual({ faults: [], gaps: [], lives: 12 });
    }
  },
);

test("a subscriber without history gets exactly the new messages, even if publishers' clocks are an hour off", async () => {
  const first = await quick.start([]);
  await first.join();
  const publishers = [first];
  for (const clockAheadMs of [hourMs, -hourMs]) {
    const one = await actors.start([first.address], { clockAheadMs });
    await one.join();
    publishers.push(one);
  }
  const stream = { rate: 1_000, forMs: 20, payloadBytes: 10 };
  const publish = () => Promise.all(publishers.map((one) => one.stream(stream)));
  await publish();
  await untilAll(publishers, ({ heard }) => heard === 60, "they have heard each other");
  // How old a message is when it comes is known but for the time of its way, and that is long on a busy machine.
  await sleep(1_000);
  const newcomer = await quick.start([first.address], { subscribe: { history: "none" } });
  await newcomer.join();
  await publish();
  await untilAll(
    [newcomer],
    ({ origins }) => origins.filter(({ last }) => last === 40).length === 3,
    "the new has come",
  );
  const { origins } = await newcomer.report();
  for (const one of origins) expect(one).toMatchObject({ first: 21, last: 40, count: 20 });
});

// All of them need CPU time when they start: on a busy machine the default is too impatient.
testRollingRestarts({ processes: 4, restarts: 8, preset: "wan" });
