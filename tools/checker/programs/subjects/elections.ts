/** Elections: the candidates for one task stall, are cut off, end and join. Each step is observed until all is quiet. */
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { exactly, type Facts, fault, seconds } from "../facts.ts";
import { countOf, type Scene, type Step, type Subject } from "../subject.ts";
import { type HostSetup, Hosts, hostSetups, quietMs, stallsMs } from "./hosts.ts";

interface World {
  readonly scene: Scene;
  readonly setup: HostSetup;
  readonly hosts: Hosts;
  readonly facts: Facts;
  /** What each candidate's application can do. `fail` makes its latest run throw. */
  readonly candidates: Map<Peer, { withdraw(): void; fail?(): void }>;
  /** How often the task has started in this step. */
  starts: number;
}

/** Each of these resembles another step, so only that one is combined with others. */
const singleSteps = ["withdraw", "stall-leader-briefly", "stall-leader-beyond-pause", "cut-and-stall-leader"];

/** See the top of this file. */
export const elections: Subject<World, HostSetup> = {
  network: { peers: 1 },
  setups: hostSetups,
  steps: {
    join: observed(join),
    "drain-leader": on(
      "leader",
      async ({ hosts, facts }, peer, label) => (facts[`${label}, drain`] = await hosts.drain(peer)),
    ),
    "crash-leader": on("leader", ({ hosts }, peer) => hosts.crash(peer)),
    "crash-standby": on("standby", ({ hosts }, peer) => hosts.crash(peer)),
    withdraw: on("leader", ({ candidates }, peer) => [candidates.get(peer)!.withdraw(), candidates.delete(peer)]),
    "task-throws": on("leader", ({ candidates }, peer) => candidates.get(peer)!.fail!()),
    "stall-leader-briefly": on("leader", ({ hosts }, peer) => hosts.stall(peer, stallsMs.brief)),
    "stall-leader": on("leader", ({ hosts }, peer) => hosts.stall(peer, stallsMs.long)),
    "stall-leader-beyond-pause": on("leader", ({ hosts }, peer) => hosts.stall(peer, stallsMs.beyondPause)),
    "stall-standby": on("standby", ({ hosts }, peer) => hosts.stall(peer, stallsMs.long)),
    "cut-leader": on("leader", ({ hosts }, peer) => hosts.isolate(peer)),
    "cut-standby": on("standby", ({ hosts }, peer) => hosts.isolate(peer)),
    "cut-and-stall-leader": on("leader", ({ hosts }, peer) => {
      hosts.isolate(peer);
      return hosts.stall(peer, stallsMs.long);
    }),
    // When the links recover is a matter of chance, so only the next step and the end are observed.
    "cut-and-heal-leader": {
      async run({ scene, hosts }) {
        for (const peer of hosts.runnersOf(0)) hosts.isolate(peer);
        await scene.sleep(quietMs);
        await hosts.heal();
      },
    },
  },
  stepsMax: 2,
  sampleSize: 24,
  isComplete: (steps) => steps.length === 1 || countOf(steps, ...singleSteps) === 0,

  async begin(scene, setup) {
    const world: World = {
      scene,
      setup,
      hosts: new Hosts(scene, setup, 1),
      facts: {},
      candidates: new Map(),
      starts: 0,
    };
    for (let count = 0; count < setup.hosts; count++) join(world);
    await scene.sleep(15_000);
    return world;
  },

  async observe({ hosts, facts, setup, candidates }) {
    await hosts.heal();
    const wanted = hosts.alive.filter((peer) => candidates.has(peer)).length >= (setup.atLeast ?? 1) ? 1 : 0;
    const { length } = hosts.runnersOf(0);
    if (length !== wanted) facts["in the end"] = fault(`${length} processes run the task, instead of ${wanted}`);
    return facts;
  },
};

function join(world: World): void {
  const { hosts, candidates, setup } = world;
  const peer = hosts.start();
  const task = (signal: AbortSignal): Promise<void> => {
    world.starts++;
    hosts.run(peer, 0, signal);
    return new Promise((resolve, reject) => {
      signal.addEventListener("abort", () => resolve());
      candidates.get(peer)!.fail = () => reject(new Error("the task has failed"));
    });
  };
  candidates.set(peer, { withdraw: peer.elect("task", task, { atLeast: setup.atLeast ?? 1 }) });
}

/** A step that strikes a healthy candidate. It does nothing if no candidate has that role. */
function on(role: "leader" | "standby", strike: (world: World, peer: Peer, label: string) => unknown): Step<World> {
  return observed((world, label) => {
    const { hosts, candidates } = world;
    const hasRole = (peer: Peer): boolean => hosts.runnersOf(0).includes(peer) === (role === "leader");
    const peer = hosts.healthy.find((one) => candidates.has(one) && hasRole(one));
    return peer && strike(world, peer, label);
  });
}

function observed(act: (world: World, label: string) => unknown): Step<World> {
  return {
    async run(world, label) {
      const { scene, hosts, facts } = world;
      const before = hosts.runnersOf(0);
      hosts.takeTimes();
      world.starts = 0;
      await act(world, label);
      await scene.sleep(quietMs);
      const { overlapMs, gapMs } = hosts.takeTimes();
      const runners = hosts.runnersOf(0).map((peer) => (before.includes(peer) ? "the old leader" : "a new leader"));
      facts[label] = `leaves ${runners.join(" and ") || "no leader"}`;
      facts[`${label}, starts of the task`] = exactly(world.starts);
      facts[`${label}, seconds with two leaders`] = seconds(overlapMs, 2_000);
      facts[`${label}, seconds without a leader`] = seconds(gapMs, 2_000);
    },
  };
}
