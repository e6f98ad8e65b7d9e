import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { Seed } from "../../src/runtime/create-seed.js";
import type { Report } from "../net/actor.js";
import { Actors, type Played } from "../net/actors.js";
import { untilAll, untilAllSay } from "../net/played.js";
import { tempFolder } from "../support/cleanup.js";
import { freePort } from "../support/ports.js";

const isLong = Boolean(process.env.HEARSAY_LONG);
const actors = new Actors("as processes");
/** For lives that need no process of their own: many of them start in a second. */
const quick = new Actors("in one process");
let folder: string;
beforeEach(() => {
  folder = tempFolder();
});

const hourMs = 3_600_000;

test.each([
  ["keeps its epoch beside its identity", false],
  ["can write nothing there, and knows but a seed", true],
])(
  "who has lived ten times is heard after its clock was set, and a newcomer has all of it: one that %s",
  async (_how, isReadOnly) => {
    const identity = join(folder, "peer.pem");
    // A folder where the epoch would stand can't be replaced by a file, whoever one is.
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
  60_000,
);

test("who wants no history hears nothing old and all that is new, from publishers whose clocks are an hour off", async () => {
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
}, 60_000);

// All of them want a processor when they start: on a busy machine the default is too impatient.
const [processes, restarts, preset] = isLong ? ([12, 50, "lan"] as const) : ([4, 8, "wan"] as const);

test(`${restarts} rolling restarts of ${processes} processes under a stream: all of it is heard, and nobody is dead for longer`, async () => {
  interface Place {
    one: Played;
    streaming: Promise<unknown>;
  }
  const rate = 10;
  // However long it takes on a busy machine, the first message is still there for the last newcomer.
  const config = { history: { retainedMaxAgeMs: hourMs } };
  const addresses: string[] = [];
  const begin = async (index: number): Promise<Place> => {
    const address = addresses[index];
    // Nobody's outgoing connection may take it while it is free.
    const port = address === undefined ? await freePort() : Number(address.split(":")[1]);
    const others = addresses.filter((other) => other !== address);
    const identity = join(folder, `${index}.pem`);
    const one = await actors.start(others, { port, peer: { identity, preset, config } });
    addresses[index] = one.address;
    await one.join();
    // The one that is killed can't say how far it came.
    const streaming = one.stream({ rate, forMs: 600_000, payloadBytes: 100 }).catch(() => undefined);
    return { one, streaming };
  };
  const places = [await begin(0)];
  places.push(...(await Promise.all(Array.from({ length: processes - 1 }, (_, index) => begin(index + 1)))));

  // Who is killed before its first message has told nothing that could be missed.
  const livesHeard = (count: number) =>
    untilAll(
      places.map(({ one }) => one),
      ({ origins }) => origins.length === count,
      `${count} lives are heard`,
    );
  await livesHeard(processes);

  const backMs: number[] = [];
  for (let restart = 0; restart < restarts; restart++) {
    const index = restart % processes;
    const { one, streaming } = places[index]!;
    if (restart % 2 === 0) await one.kill();
    else {
      await one.endStream();
      await streaming;
      await one.close();
      await one.kill();
    }
    places[index] = await begin(index);
    const startedAt = performance.now();
    const all = places.map((place) => place.one);
    await untilAllSay(
      all,
      ({ peers }) => peers.filter(({ status }) => status === "alive" || status === "suspect").length === processes,
      "nobody is dead any more",
    );
    backMs.push(Math.round(performance.now() - startedAt));
    await livesHeard(processes + restart + 1);
  }

  const all = places.map(({ one }) => one);
  await Promise.all(all.map((one) => one.endStream()));
  await Promise.all(places.map(({ streaming }) => streaming));
  /** All that was published: the last number that anybody has heard of each life. */
  const lasts = new Map<string, number>();
  const hasAll = ({ origins, gaps }: Report) => {
    for (const { origin, last } of origins) lasts.set(origin, Math.max(last, lasts.get(origin) ?? 0));
    const lives = new Map(origins.map((one) => [one.origin, one.count]));
    for (const { origin, epoch, count } of gaps) {
      const life = `${origin}/${epoch}`;
      lives.set(life, (lives.get(life) ?? 0) + count);
    }
    return [...lasts].every(([life, last]) => lives.get(life) === last);
  };
  await untilAll(all, hasAll, "everybody has heard all, or was told");
  const reports = await untilAll(all, hasAll, "everybody has heard all, or was told");
  expect(lasts.size).toBe(processes + restarts);
  for (const { missed, gaps } of reports) expect(missed).toBe(gaps.reduce((sum, { count }) => sum + count, 0));
  // Who was dead for others was being started again.
  for (const { sayings } of await Promise.all(all.map((one) => one.sayings()))) {
    for (const address of addresses) {
      const deaths = sayings.filter((saying) => saying === `dead ${address}`).length;
      expect(deaths).toBeLessThanOrEqual(Math.ceil(restarts / processes));
    }
  }
  if (isLong) {
    const heard = [...lasts.values()].reduce((sum, last) => sum + last, 0);
    const told = reports.map(({ gaps }) => gaps.length);
    console.log(JSON.stringify({ heard, told, backMs: backMs.toSorted((a, b) => a - b) }));
  }
}, 600_000);
