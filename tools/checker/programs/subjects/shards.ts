/**
 * Shards: their hosts join, drain, crash, stall and are cut off, while a client keeps calling a counter in each shard.
 * The same hosts run a second set of shards, which are tasks. Each step is observed until all is quiet.
 */

import type { Shard, ShardContext, ShardQuestion, Shards } from "../../../../src/durable/shards/index.ts";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { exactly, type Facts, fault, seconds } from "../facts.ts";
import { countOf, type Scene, type Step, type Subject } from "../subject.ts";
import { type HostSetup, Hosts, hostSetups, quietMs, stallsMs } from "./hosts.ts";

/** What the client has seen in one step. */
interface Tally {
  /** The shards that have answered from a memory that lacks a confirmed update, once for each time. */
  readonly resets: number[];
  longestWaitMs: number;
}

interface World {
  readonly scene: Scene;
  readonly setup: HostSetup;
  readonly hosts: Hosts;
  readonly facts: Facts;
  /** The hosts that can't open a shard. */
  readonly broken: Set<Peer>;
  /** The database, to which each shard writes every update. A shard reads it only when it opens. */
  readonly stored: number[];
  /** When each shard has last answered. */
  readonly answeredAt: number[];
  tally: Tally;
  /** Whether a step so far may cost state. */
  hasFaults: boolean;
  isOver: boolean;
}

const count = 6;
const callIntervalMs = 2_000;
/** Each of these resembles another step, so only that one is combined with others. */
const singleSteps = ["drain-during-long-polls", "stall-briefly", "stall-beyond-pause", "cut-and-stall"];

/** See the top of this file. Steps strike the oldest healthy host. */
export const shards: Subject<World, HostSetup> = {
  network: { peers: 1 },
  setups: hostSetups,
  steps: {
    join: observed((world) => join(world)),
    "join-broken": faulty((world) => world.broken.add(join(world))),
    drain: observed((world, label) => drain(world, label)),
    "drain-during-long-polls": observed(async (world, label) => {
      const counters = open(world, world.scene.network.peers[0]!, "counters");
      for (let shard = 0; shard < count; shard++) counters.request(keyOf(counters, shard), "poll").catch(() => {});
      await world.scene.sleep(100);
      await drain(world, label);
    }),
    crash: faulty(({ hosts }, peer) => hosts.crash(peer)),
    "stall-briefly": observed(({ hosts }) => hosts.healthy[0] && hosts.stall(hosts.healthy[0], stallsMs.brief)),
    stall: faulty(({ hosts }, peer) => hosts.stall(peer, stallsMs.long)),
    "stall-beyond-pause": faulty(({ hosts }, peer) => hosts.stall(peer, stallsMs.beyondPause)),
    "drain-beside-stall": faulty((world, peer, label) =>
      Promise.all([world.hosts.stall(peer, 25_000), world.scene.sleep(1_000).then(() => drain(world, label))]),
    ),
    cut: faulty(({ hosts }, peer) => hosts.isolate(peer)),
    "cut-and-stall": faulty(({ hosts }, peer) => {
      hosts.isolate(peer);
      return hosts.stall(peer, stallsMs.long);
    }),
  },
  stepsMax: 2,
  sampleSize: 12,
  isComplete: (steps) => steps.length === 1 || countOf(steps, ...singleSteps) === 0,

  async begin(scene, setup) {
    const hosts = new Hosts(scene, setup, count);
    const tally = { resets: [], longestWaitMs: 0 };
    const world: World = {
      scene,
      setup,
      hosts,
      facts: {},
      broken: new Set(),
      stored: [],
      answeredAt: [],
      tally,
      hasFaults: false,
      isOver: false,
    };
    for (let started = 0; started < setup.hosts; started++) join(world);
    await scene.sleep(15_000);
    const counters = open(world, scene.network.peers[0]!, "counters");
    for (let shard = 0; shard < count; shard++) void keepCalling(world, counters, shard);
    await scene.sleep(5_000);
    return world;
  },

  async observe(world) {
    const { scene, hosts, facts, setup, answeredAt, broken } = world;
    const wasCut = hosts.healthy.length < hosts.alive.length;
    const tally = newTally(world);
    await hosts.heal();
    world.isOver = true;
    if (wasCut) facts["healing, shards that lose state"] = exactly(new Set(tally.resets).size);
    const canServe = hosts.alive.length >= (setup.atLeast ?? 1) && hosts.alive.some((peer) => !broken.has(peer));
    if (canServe && answeredAt.some((at) => scene.network.now - at > 30_000))
      facts["in the end"] = fault("a shard stays down");
    for (let task = 0; task < count; task++)
      if (hosts.runnersOf(task).length > 1) facts.tasks = fault("a task keeps running twice");
    return facts;
  },
};

function open({ scene, setup: { atLeast } }: World, peer: Peer, name: string): Shards {
  return scene.library.openShards(peer, name, { count, atLeast: atLeast ?? 1 });
}

function join(world: World): Peer {
  const peer = world.hosts.start();
  const connect = (): void => {
    if (world.broken.has(peer)) throw new Error("the database refuses the password");
  };
  open(world, peer, "counters").host((shard: number, context: ShardContext): Shard => {
    connect();
    let calls = world.stored[shard] ?? 0;
    const poll = ({ signal }: ShardQuestion): Promise<void> =>
      new Promise((resolve) => {
        for (const one of [signal, context.signal, context.closingSignal])
          one.addEventListener("abort", () => resolve());
      });
    const count = (): string => {
      world.stored[shard] = ++calls;
      return `${calls}`;
    };
    return { answer: (question) => (question.text() === "poll" ? poll(question) : count()) };
  });
  open(world, peer, "tasks").host((shard, { signal }) => {
    connect();
    world.hosts.run(peer, shard, signal);
  });
  return peer;
}

async function drain(world: World, label: string): Promise<void> {
  const { hosts, facts, scene } = world;
  const [peer] = hosts.healthy;
  if (peer === undefined) return;
  const begunAt = scene.network.now;
  facts[`${label}, drain`] = await hosts.drain(peer);
  facts[`${label}, seconds of the drain`] = seconds(scene.network.now - begunAt, 2_000);
}

async function keepCalling(world: World, counters: Shards, shard: number): Promise<void> {
  const { network, sleep } = world.scene;
  const key = keyOf(counters, shard);
  world.answeredAt[shard] = network.now;
  for (let last = 0; !world.isOver; await sleep(callIntervalMs)) {
    const answer = await counters.request(key).catch(() => undefined);
    if (answer === undefined) continue;
    const { tally, answeredAt } = world;
    if (Number(answer.text()) <= last) tally.resets.push(shard);
    last = Number(answer.text());
    tally.longestWaitMs = Math.max(tally.longestWaitMs, network.now - answeredAt[shard]! - callIntervalMs);
    answeredAt[shard] = network.now;
  }
}

function keyOf(shards: Shards, shard: number): string {
  let key = 0;
  while (shards.shardOf(`${key}`) !== shard) key++;
  return `${key}`;
}

function newTally(world: World): Tally {
  world.tally = { resets: [], longestWaitMs: 0 };
  return world.tally;
}

/** A step after which state may be lost. It does nothing if no host is healthy. */
function faulty(strike: (world: World, peer: Peer, label: string) => unknown): Step<World> {
  return observed((world, label) => {
    const [peer] = world.hosts.healthy;
    world.hasFaults = true;
    return peer && strike(world, peer, label);
  });
}

function observed(act: (world: World, label: string) => unknown): Step<World> {
  return {
    async run(world, label) {
      const { scene, hosts, facts, answeredAt } = world;
      const tally = newTally(world);
      hosts.takeTimes();
      await act(world, label);
      await scene.sleep(quietMs);
      const { overlapMs, gapMs } = hosts.takeTimes();
      const openWaitMs = scene.network.now - Math.min(...answeredAt) - callIntervalMs;
      facts[`${label}, losses of state`] = exactly(tally.resets.length);
      facts[`${label}, longest outage in seconds`] = seconds(Math.max(tally.longestWaitMs, openWaitMs), 3_000);
      facts[`${label}, seconds with a task running twice`] = seconds(overlapMs, 2_000);
      facts[`${label}, seconds with a task not running`] = seconds(gapMs, 2_000);
      if (tally.resets.length > 0 && !world.hasFaults) facts.state = fault("is lost although all hosts are healthy");
    },
  };
}
