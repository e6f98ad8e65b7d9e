/** Plays the phases with a fleet of Hearsay peers. */
import { readFileSync } from "node:fs";
import { Fleet } from "./fleet.ts";
import type { FleetPlan, Phase, Reading } from "./phases.ts";

const pollMs = 50;
/** The time after each event in which its remaining work is still counted. */
const aftermathMs = 2_000;

const pause = (forMs: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, forMs));

/** Each phase resolves with its `rightSeconds`. */
function phasesOf(fleet: Fleet, plan: FleetPlan): Record<Phase, () => Promise<number | null>> {
  const right = () => secondsUntil(() => fleet.isRight, plan);
  /** Publishes at a steady rate until the promise has settled. */
  const publishing = async <Result>(perSecond: number, during: Promise<Result>): Promise<Result> => {
    const timer = setInterval(() => fleet.publish(), 1_000 / perSecond);
    return during.finally(() => clearInterval(timer));
  };
  return {
    async start() {
      await (await fleet.add()).join();
      while (fleet.members.length < plan.peers) await fleet.add();
      const joins = fleet.members.slice(1).map((one) => one.join());
      const [seconds] = await Promise.all([right(), ...joins]);
      await pause(aftermathMs);
      return seconds;
    },
    idle: () => pause(1_000 * plan.seconds).then(right),
    publish: () => publishing(plan.rate, pause(1_000 * plan.seconds)).then(right),
    async restart() {
      let slowest: number | null = 0;
      for (const old of fleet.members.slice(-plan.restarts)) {
        fleet.remove(old);
        fleet.publish();
        await old.peer.drain();
        const [seconds] = await Promise.all([(await fleet.add()).join().then(right), fleet.publish()]);
        slowest = seconds === null || slowest === null ? null : Math.max(slowest, seconds);
        await pause(aftermathMs / 4);
      }
      return slowest;
    },
    async partition() {
      fleet.partition();
      await publishing(1, pause(1_000 * plan.seconds));
      const listed = fleet.members.reduce((sum, one) => sum + one.listed, 0) / fleet.members.length;
      console.error(
        `the partition ends: peers list ${listed} members on average, after ${fleet.falseDeaths} false deaths`,
      );
      fleet.heal();
      const seconds = await right();
      await pause(aftermathMs);
      fleet.forgetPartition();
      return seconds;
    },
    async kill() {
      for (const victim of fleet.members.filter((_member, index) => index % 3 === 2)) {
        fleet.remove(victim);
        victim.crash();
      }
      fleet.publish();
      const seconds = await publishing(1, right());
      await pause(aftermathMs);
      return seconds;
    },
  };
}

/** @returns null at the plan's limit */
async function secondsUntil(isMet: () => boolean, { limitSeconds }: FleetPlan): Promise<number | null> {
  const since = performance.now();
  while (!isMet()) {
    if (performance.now() - since > 1_000 * limitSeconds) return null;
    await pause(pollMs);
  }
  return (performance.now() - since) / 1_000;
}

function counters(): { readonly at: number; readonly cpuMs: number; readonly bytes: number } {
  const { user, system } = process.cpuUsage();
  const bytes = Number(/lo:\s*(\d+)/.exec(readFileSync("/proc/net/dev", "utf8"))![1]);
  return { at: performance.now(), cpuMs: (user + system) / 1_000, bytes };
}

function heapBytes(): number {
  globalThis.gc!();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

/** The CPU time that one millisecond costs without any peer. With a stepped clock, that is a turn of the event loop. */
async function emptyCpuShare(): Promise<number> {
  // The first turns run unoptimized code.
  await pause(3_000);
  const before = counters();
  await pause(3_000);
  const after = counters();
  return (after.cpuMs - before.cpuMs) / (after.at - before.at);
}

/** Yields the reading of each phase. */
export async function* play(plan: FleetPlan, isStepped: boolean): AsyncIterable<Reading> {
  const [emptyShare, emptyHeap] = [isStepped ? await emptyCpuShare() : 0, heapBytes()];
  const fleet = new Fleet(plan.phases.includes("partition"));
  const phases = phasesOf(fleet, plan);
  for (const phase of plan.phases) {
    if (phase === "idle") await pause(1_000 * plan.settleSeconds);
    const [before, { published, falseDeaths }] = [counters(), fleet];
    const rightSeconds = await phases[phase]();
    await secondsUntil(() => fleet.missing === 0, plan);
    const [after, { members }] = [counters(), fleet];
    yield {
      phase,
      seconds: (after.at - before.at) / 1_000,
      rightSeconds,
      cpuMs: (after.cpuMs - before.cpuMs - emptyShare * (after.at - before.at)) / members.length,
      bytes: (after.bytes - before.bytes) / members.length,
      connections: members.reduce((sum, { watch }) => sum + watch.connections, 0) / members.length,
      heapBytes: (heapBytes() - emptyHeap) / members.length,
      falseDeaths: fleet.falseDeaths - falseDeaths,
      deliveries: members.reduce((sum, one) => sum + fleet.published - Math.max(published, one.firstMessage), 0),
      lost: fleet.missing,
    };
  }
}
