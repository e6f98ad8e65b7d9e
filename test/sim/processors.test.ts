import { describe, expect, test } from "vitest";
import type { Core, Effects } from "../../src/protocol/core/effects.ts";
import { noSignatures } from "../../src/protocol/core/model/signatures.ts";
import { seededRandom } from "../../src/protocol/core/random.ts";
import { VirtualNetwork } from "../../src/sim/network.ts";
import { Machine } from "../../src/sim/processors/machine.ts";
import { type WorkCosts, workCosts } from "../../src/sim/processors/model.ts";
import { chargedSignatures } from "../../src/sim/processors/work.ts";
import { runScenario } from "../../src/sim/scenario/run.ts";
import { at, overload, scenario } from "../../src/sim/scenario/scenario.ts";
import { createTestNetwork } from "../../src/sim/test-network.ts";
import { addressOf } from "../support/numbered.ts";
import { seededRuns } from "../support/seeded.ts";

/** Notes its inputs with their times, and answers "ping". */
class Recorder implements Core<string> {
  readonly seen: string[] = [];
  nextWake = Number.POSITIVE_INFINITY;
  readonly effects: Effects<string, unknown>;
  constructor(effects: Effects<string, unknown>) {
    this.effects = effects;
  }
  linkUp(now: number) {
    this.seen.push(`up ${now}`);
  }
  linkEnded(now: number, link: number) {
    this.seen.push(`ended ${now}`);
    this.effects.close(link);
  }
  linkDown(now: number, _link: number, reason: string) {
    this.seen.push(`${reason} ${now}`);
  }
  receive(now: number, link: number, message: string) {
    this.seen.push(`${message} ${now}`);
    if (message === "ping") this.effects.send(link, "pong");
  }
  wake(now: number) {
    this.seen.push(`wake ${now}`);
    this.nextWake = Number.POSITIVE_INFINITY;
  }
}

/** Two processes, 10 ms apart, for which only the given work takes time. */
function pair(costs: Partial<WorkCosts>, cores: number | "each" = "each") {
  const free = Object.fromEntries(Object.keys(workCosts).map((name) => [name, 0]));
  const network = new VirtualNetwork<string>({
    randomSeed: 1,
    startMs: 0,
    latencyMs: [10, 10],
    processors: { cores, costs: { ...free, ...costs } },
    measure: (message) => message.length,
    isPayload: (message) => message === "ping",
  });
  const start = (number: number) => network.start(addressOf(number), (effects) => new Recorder(effects));
  const [one, other] = [start(1), start(2)];
  const dial = () => one.call(({ effects }) => effects.dial(other.address));
  return { network, one, other, dial };
}

/** Like {@link pair}, but at 1,000 ms, and with a link that is up. */
function linked(costs: Partial<WorkCosts>) {
  const world = pair(costs);
  const link = world.dial();
  world.network.run(1_000);
  for (const { core } of [world.one, world.other]) core.seen.length = 0;
  const send = (message: string) => world.one.call(({ effects }) => effects.send(link, message));
  return { ...world, link, send };
}

describe("a machine", () => {
  seededRuns("ends each task at the same time as a scheduler with tiny time slices", 10, (randomSeed) => {
    const random = seededRandom(randomSeed);
    const [cores, programs] = [1 + random.below(3), random.below(4)];
    const jobs = Array.from({ length: 12 }, () => ({ at: random.below(40), costMs: (1 + random.below(100)) / 10 }));
    const left = jobs.map(({ costMs }) => costMs);
    const expected: number[] = [];
    for (let slice = 0; left.some((ms) => ms > 0); slice++) {
      const running = [...jobs.keys()].filter((i) => jobs[i]!.at * 100 <= slice && left[i]! > 0);
      for (const i of running) {
        left[i]! -= Math.min(1, cores / (running.length + programs)) / 100;
        expected[i] = slice / 100;
      }
    }
    const due = new Set<number>();
    const machine = new Machine(cores, (time) => due.add(time));
    machine.setPrograms(0, programs);
    const ended: number[] = [];
    let now = 0;
    for (; now < 1_000; now++) {
      for (const [i, job] of jobs.entries()) {
        const task = { endsAtMs: 0, order: 0, place: 0, done: () => ended.push(now + 0.5 - expected[i]!) };
        if (job.at === now) machine.start(now, task, job.costMs);
      }
      if (due.has(now)) machine.run(now);
    }
    expect(ended).toHaveLength(jobs.length);
    // Half a millisecond for the rounding to whole ones, and a little for the slices.
    for (const errorMs of ended) expect(Math.abs(errorMs)).toBeLessThan(0.6);
  });
});

describe("a process whose work takes time", () => {
  test("sends its output only after the CPU time for its input and output has passed", () => {
    const { network, one, other, send } = linked({ frameMs: 5, socketCallMs: 2, wakeMs: 1 });
    send("ping");
    network.run(100);
    expect(other.core.seen).toEqual(["ping 1019"]);
    expect(one.core.seen).toEqual(["pong 1044"]);
  });

  test("is charged one write and one read for all frames of a turn, plus their bytes", () => {
    const { network, one, other, send } = linked({ socketCallMs: 2, megabyteMs: 1_000 });
    const before = [one, other].map(({ work }) => work!.busyMs);
    for (let i = 0; i < 3; i++) send("x".repeat(1_000));
    network.run(100);
    expect([one, other].map(({ work }, i) => work!.busyMs - before[i]!)).toEqual([5, 5]);
  });

  test("frames without application data count as protocol overhead", () => {
    const { network, other, send } = linked({ frameMs: 5 });
    send("ping");
    network.run(100);
    expect(other.work).toMatchObject({ busyMs: 10, upkeepMs: 5 });
  });

  test("gets a late timer before waiting input, and calls meanwhile see the timer's due time", () => {
    const { network, other, send } = linked({ verifyMs: 100 });
    other.call((core) => {
      chargedSignatures(noSignatures, other.work).verify({} as never);
      core.nextWake = 1_050;
    });
    send("hello");
    network.run(80);
    expect(other.call((_core, now) => now)).toBe(1_050);
    network.run(100);
    expect(other.core.seen).toEqual(["wake 1100", "hello 1100"]);
    expect(other.work!.takeLagMs()).toBe(100);
    expect(other.work!.takeLagMs()).toBe(0);
  });

  test("shares its core with other programs", () => {
    const { network, one, other, send } = linked({ frameMs: 5 });
    network.setPrograms(one.work!.machine, 9);
    send("hello");
    network.run(100);
    expect(other.core.seen).toEqual(["hello 1060"]);
  });

  test("does no work while it is frozen", () => {
    const { network, one, other, send } = linked({ frameMs: 20 });
    send("hello");
    network.run(5);
    one.freeze();
    network.run(500);
    one.thaw();
    network.run(100);
    expect(other.core.seen).toEqual(["hello 1530"]);
  });

  test.each([
    ["reset", ["reset 1010"]],
    ["end", ["hello 1010", "ended 1010"]],
  ] as const)("loses its unsent output only if it is killed (%s)", (farewell, seen) => {
    const { network, one, other, send } = linked({ frameMs: 20 });
    send("hello");
    one.crash(farewell);
    network.run(100);
    expect(other.core.seen).toEqual(seen);
  });

  test("gets no inputs for a link that it has closed", () => {
    const { network, one, link, send } = linked({ socketCallMs: 1 });
    send("ping");
    network.run(5);
    network.setPrograms(one.work!.machine, 99);
    one.call(({ effects }) => effects.close(link));
    network.run(1_000);
    expect(one.core.seen).toEqual([]);
  });
});

describe("a handshake", () => {
  test("takes a round trip, and CPU time on both sides", () => {
    const { network, one, other, dial } = pair({ handshakeMs: 8 });
    dial();
    network.run(100);
    expect([one.core.seen, other.core.seen]).toEqual([["up 44"], ["up 56"]]);
    expect([one.work!.busyMs, other.work!.busyMs]).toEqual([4, 4]);
  });

  test("costs the same CPU time if the dialer abandons it", () => {
    const { network, one, other, dial } = pair({ handshakeMs: 8 });
    const link = dial();
    network.run(25);
    one.call(({ effects }) => effects.close(link));
    network.run(100);
    expect([one.core.seen, other.core.seen]).toEqual([[], ["up 56", "ended 56"]]);
    expect([one.work!.busyMs, other.work!.busyMs]).toEqual([4, 4]);
  });

  test("that the dialer has abandoned is taken over by its next dial", () => {
    const { network, one, other, dial } = pair({ handshakeMs: 8 });
    const first = dial();
    network.run(25);
    one.call(({ effects }) => effects.close(first));
    const second = dial();
    network.run(75);
    one.call(({ effects }) => effects.send(second, "ping"));
    network.run(100);
    expect(one.core.seen).toEqual(["up 44", "pong 120"]);
    expect(other.work!.busyMs).toBe(4);
  });

  test("with a frozen process fails after 30 s, and the waiting dial then connects", () => {
    const { network, one, other, dial } = pair({ handshakeMs: 8 });
    other.freeze();
    dial();
    network.run(5_000);
    dial();
    network.run(27_000);
    other.thaw();
    network.run(1_000);
    expect(one.core.seen).toEqual(["timeout 30020", expect.stringMatching(/^up 320/)]);
  });

  test.each([
    [0, 10_020],
    [1_000, 10_970],
  ])("that was abandoned delays the next dial: with a freeze of %i ms, until %i ms", (stopMs, endsAt) => {
    const { network, one, other, dial } = pair({ handshakeMs: 8 });
    other.freeze();
    const first = dial();
    one.call((core) => {
      core.nextWake = 1_000;
    });
    network.run(500);
    one.call(({ effects }) => effects.close(first));
    dial();
    one.freeze();
    network.run(stopMs);
    one.thaw();
    network.run(60_000);
    expect(one.core.seen.at(-1)).toBe(`timeout ${endsAt + 30_020}`);
  });

  test("ends with a reset if the other side dies", () => {
    const { network, one, other, dial } = pair({ handshakeMs: 8 });
    dial();
    network.run(25);
    other.crash("end");
    network.run(100);
    expect(one.core.seen).toEqual(["reset 35"]);
    expect(one.linked()).toEqual([]);
  });
});

describe("the option processors", () => {
  test("makes requests of a test network slower under overload, the same way each time", async () => {
    const run = async (programs: number) => {
      await using network = await createTestNetwork({ peers: 4, latencyMs: [1, 1], processors: { cores: 2 } });
      const [caller, responder] = network.peers;
      responder!.answer("price", () => "12");
      await network.until(caller!.request("price", "tea"));
      network.overload(responder!, programs);
      const start = network.now;
      await network.until(caller!.request("price", "tea"));
      expect(network.busyMs(responder!)).toBeGreaterThan(workCosts.handshakeMs / 2);
      return { tookMs: network.now - start, hash: network.traceHash };
    };
    expect((await run(200)).tookMs).toBeGreaterThan(5 * (await run(0)).tookMs);
    expect(await run(200)).toEqual(await run(200));
  });

  test("charges the signatures of a scenario", () => {
    const lastMs = (signMs: number) => {
      const processors = { cores: "each", costs: { signMs } } as const;
      const { coverage } = runScenario(scenario({ peers: 2, forMs: 5_000, calmMs: 2_000, processors }));
      return coverage.at(-1)!.reachedMs.at(-1)!;
    };
    expect(lastMs(0)).toBeLessThan(100);
    expect(lastMs(100)).toBeGreaterThan(100);
  });

  test("an invalid CPU model is rejected with the reason", async () => {
    await expect(createTestNetwork({ processors: { cores: 0 } })).rejects.toThrow(/processors.cores must be/);
    expect(() => scenario({ processors: { cores: 1, costs: { frameMs: -1 } } })).toThrow(/costs.frameMs must be/);
    expect(() => scenario({ processors: { cores: 1, costs: { frame: 1 } as never } })).toThrow(
      /no option processors.costs.frame /,
    );
    expect(() => scenario({ steps: [at(0, overload(4, 1_000))] })).toThrow(/steps\[0\] \(overload\) needs processors/);
    await using network = await createTestNetwork();
    expect(() => network.overload(network.peers[0]!, 4)).toThrow(/needs a network with the option processors/);
  });
});
