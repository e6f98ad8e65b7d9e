/** Jobs on random histories, compared with a simple model: one central queue, and a script for each job. */
import { expect } from "vitest";
import type { Job } from "../../../../src/peer/api/calls/inbound-call.ts";
import { AnswerError } from "../../../../src/peer/api/errors.ts";
import { type Random, seededRandom } from "../../../../src/protocol/core/random.ts";
import { modelOf } from "../../../../tools/checker/common/plan.ts";
import { seededRuns } from "../../../support/seeded.ts";
import { codeOf, pause, peersOf } from "../calls/scene.ts";

const dispatchers = [0, 1, 2];
const workers = [3, 4, 5];

interface TimedScript {
  readonly takesMs: number;
  readonly attempts: number;
  readonly throws: number;
  readonly refuses: boolean;
  readonly atMs: number;
  readonly by: number;
}

function scriptsOf(random: Random, hasErrors: boolean): TimedScript[] {
  let atMs = 0;
  return Array.from({ length: 80 }, () => {
    // Bursts, with pauses in which the workers may run dry.
    atMs += random.below(8) === 0 ? random.below(800) : 0;
    return {
      atMs,
      by: random.below(dispatchers.length),
      takesMs: random.below(10) === 0 ? 1_500 : random.below(300),
      attempts: 1 + random.below(3),
      throws: hasErrors && random.below(4) === 0 ? 1 + random.below(3) : 0,
      refuses: hasErrors && random.below(10) === 0,
    };
  });
}

async function play(randomSeed: number, hasErrors: boolean, attempts?: number) {
  const random = seededRandom(randomSeed);
  const latencyMs = 1 + random.below(5);
  const { world, peers } = await peersOf(6, { randomSeed, latencyMs: [1, latencyMs], isSettlingByItself: false });
  const scripts = scriptsOf(random, hasErrors);
  const runs = scripts.map(() => 0);
  const state = { waiting: new Map<number, number>(), slots: [] as { size: number; used: number; at: number }[] };
  /** The longest time for which one job has waited while one worker had a free slot, which no job took meanwhile. */
  let idleMaxMs = 0;
  const look = () => {
    const since = Math.min(...state.waiting.values());
    for (const { size, used, at } of state.slots) {
      if (used < size) idleMaxMs = Math.max(idleMaxMs, world.network.now - Math.max(since, at));
    }
  };
  const faults: string[] = [];
  const serve = (place: number) => {
    const member = world.members[place]!;
    const slots = { size: 1 + random.below(3), used: 0, at: world.network.now };
    state.slots.push(slots);
    const work = async (job: Job) => {
      const id = Number(job.text());
      const { takesMs, throws, refuses } = scripts[id]!;
      const run = ++runs[id]!;
      look();
      state.waiting.delete(id);
      slots.at = world.network.now;
      if (++slots.used > slots.size) faults.push(`worker ${place} runs ${slots.used} jobs`);
      await world.sleep(takesMs, member);
      look();
      if (slots.used-- === slots.size) slots.at = world.network.now;
      if (run <= throws) throw new Error("not yet");
      if (refuses) throw new AnswerError("refused");
      return job.payload;
    };
    member.peer.work("t", work, { concurrency: slots.size });
  };
  for (const place of workers) serve(place);
  await world.until(Promise.all(dispatchers.map((place) => peers[place]!.ask("links"))));
  await world.run(1_000);
  world.frames = [];
  const outcomes = Promise.all(
    scripts.map(async (script, id) => {
      await world.sleep(script.atMs, world.members[script.by]);
      state.waiting.set(id, world.network.now);
      const answer = peers[script.by]!.dispatch("t", `${id}`, { attempts: attempts ?? script.attempts });
      return codeOf(answer.then((one) => one.text() === `${id}` || faults.push(`${id} has got ${one.text()}`)));
    }),
  );
  return { world, random, latencyMs, scripts, runs, faults, outcomes, serve, idleMaxMs: () => idleMaxMs };
}

seededRuns("each job ends as in the model, and is sent once per run", 2, async (randomSeed) => {
  const { world, scripts, runs, faults, outcomes } = await play(randomSeed, true);
  const seen = (await world.until(outcomes)).map((outcome, id) => ({ outcome, runs: runs[id] }));
  expect([seen, faults]).toEqual([scripts.map(modelOf), []]);
  const uploads = world.frames.filter(
    ({ message }) => message.type === "direct" && message.kind === "question" && message.batch.topics[0] === "t",
  );
  expect(uploads.length).toBe(runs.reduce((sum, count) => sum + count));
});

seededRuns("no worker idles while a job waits, except for a few round trips", 2, async (randomSeed) => {
  const { world, latencyMs, outcomes, idleMaxMs } = await play(randomSeed, false);
  await world.until(outcomes);
  // Up to two rounds find the worker, and each other dispatcher may return a credit first. Then demand, credit and job.
  expect(idleMaxMs()).toBeLessThanOrEqual((2 * 2 + 2 * 2 + 3) * latencyMs);
});

seededRuns("through kills, drains and pauses each job ends as in the model, and no slot is lost", 2, async (seed) => {
  const { world, random, scripts, runs, faults, outcomes, serve } = await play(seed, true, Number.POSITIVE_INFINITY);
  for (let step = 0; step < 5; step++) {
    await world.until(world.sleep(random.below(1_500)));
    const kind = random.below(4);
    const place = kind === 3 ? random.below(6) : workers[random.below(3)]!;
    if (kind >= 2) await pause(world, place, random.below(9_000));
    else {
      if (kind === 1) await world.until(world.peers[place]!.drain());
      world.start(place);
      serve(place);
    }
  }
  const wanted = scripts.map((script) => modelOf({ ...script, attempts: Number.POSITIVE_INFINITY }));
  expect([await world.until(outcomes), faults]).toEqual([wanted.map(({ outcome }) => outcome), []]);
  expect(runs.filter((count, id) => count < wanted[id]!.runs)).toEqual([]);
  await world.run(5_000);
  for (const by of dispatchers) {
    const long = `${scripts.findIndex(({ takesMs, refuses }) => takesMs === 1_500 && !refuses)}`;
    const answers = await world.until(
      Promise.all(Array.from({ length: 9 }, () => world.peers[by]!.dispatch("t", long))),
    );
    expect(new Set(answers.map(({ peer }) => peer.id)).size).toBe(workers.length);
  }
});
