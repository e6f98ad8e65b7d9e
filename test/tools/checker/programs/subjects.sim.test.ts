/** The facts of a program must not depend on its neighbors in a network, or on a harmless change of timing. */
import { expect, test } from "vitest";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { openShards } from "../../../../src/durable/shards/index.ts";
import { createTestNetwork } from "../../../../src/index.ts";
import { differencesOf, fault } from "../../../../tools/checker/programs/facts.ts";
import { play } from "../../../../tools/checker/programs/play.ts";
import { describeProgram, parseProgram, programsOf, sampleOf } from "../../../../tools/checker/programs/program.ts";
import { subjectNames } from "../../../../tools/checker/programs/subjects/index.ts";

const library = { createTestNetwork, openQueue, openShards };

test.each(subjectNames)("twice the latency changes no fact of %s", async (subject) => {
  for (const program of sampleOf(programsOf(subject, subject === "messages" ? 5 : undefined), 10, 1)) {
    const [base] = await play({ programs: [program], randomSeed: 1 }, library);
    const [changed] = await play({ programs: [program], randomSeed: 1, latencyMs: [2, 6] }, library);
    expect(Object.keys(base), describeProgram(program)).not.toContain("program");
    expect(differencesOf({ base, changed }), describeProgram(program)).toEqual([]);
  }
});

test("programs that share a network have the facts that they have alone", async () => {
  const programs = sampleOf(programsOf("messages", 5), 150, 1).slice(-50);
  const together = await play({ programs, randomSeed: 1 }, library);
  for (const [index, program] of programs.entries()) {
    const [base] = await play({ programs: [program], randomSeed: 1 }, library);
    expect(differencesOf({ base, changed: together[index] }), describeProgram(program)).toEqual([]);
  }
});

test("a program that hangs or throws has a fault", async () => {
  const batch = { programs: [parseProgram("drains/one-slot: drain")], randomSeed: 1 };
  const hanging = { ...library, openQueue: () => new Promise<never>(() => {}) };
  const throwing = { ...library, openQueue: () => Promise.reject({ code: "storage" }) };
  expect(await play(batch, hanging)).toEqual([{ program: fault("hangs") }]);
  expect(await play(batch, throwing)).toEqual([{ program: fault("throws storage") }]);
});
