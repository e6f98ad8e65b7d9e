/** Requests to several processes, one of which is stopped. */
import { spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { createPeer } from "../../src/index.ts";
import { startTestPeer } from "../support/api/loopback.ts";
import { killedAtEnd } from "../support/cleanup.ts";
import { patienceMs } from "../support/patience.ts";
import { answersOf, program, type Role } from "./programs.ts";

test("a request names a stopped process once it is declared dead, instead of failing", async () => {
  const peer = await startTestPeer({ listen: { host: "127.0.0.1" } });
  const role: Role = { peer: { peers: [peer.address] }, greetings: 1 };
  const others = Array.from({ length: 9 }, () =>
    killedAtEnd(spawn(process.execPath, [program, JSON.stringify(role)], { stdio: ["pipe", "pipe", "inherit"] })),
  );
  await Promise.all(others.map((child) => answersOf(child)()));
  await peer.ready({ atLeast: 10 });
  const first = await peer.ask("pid", "", { timeoutMs: patienceMs });
  expect(first.missing).toEqual([]);
  expect(first.answers.map((answer) => Number(answer.text())).sort()).toEqual(others.map(({ pid }) => pid!).sort());
  const [stopped] = others;
  stopped!.kill("SIGSTOP");
  const questions = [];
  for (let i = 0; i < 20; i++) {
    questions.push(peer.ask("pid", "", { timeoutMs: patienceMs }));
    await sleep(250);
  }
  const results = await Promise.all(questions);
  for (const { answers, missing } of results) {
    expect(answers).toHaveLength(8);
    expect(missing.map(({ reason }) => reason)).toEqual(missing.length === 0 ? [] : ["dead"]);
  }
  expect(results[0]!.missing).toHaveLength(1);
  // They have all ended, so it is known to be dead, and is not asked any more.
  expect((await peer.ask("pid", "", { timeoutMs: patienceMs })).missing).toEqual([]);
  stopped!.kill("SIGCONT");
});

test("a request is answered by a peer that closes right after", async () => {
  const peer = await startTestPeer({ listen: { host: "127.0.0.1" } });
  const last = await createPeer({ peers: [peer.address] });
  await peer.ready();
  // The leave takes another path, and overtakes the answer.
  const answer = "x".repeat(1_000_000);
  last.answer("who", () => {
    setImmediate(() => last.close());
    return answer;
  });
  const { answers } = await peer.ask("who");
  expect(answers.map((one) => one.text() === answer)).toEqual([true]);
  await last.close();
});
