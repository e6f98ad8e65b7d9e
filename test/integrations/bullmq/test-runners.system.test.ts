/** The built test backend under other test runners. Each of them must also exit by itself. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { hasNoOthers, within } from "../../environments/runtimes.ts";
import { patienceMs } from "../../support/patience.ts";
import { bullProject } from "./project.ts";

const cases = readFileSync(new URL("fake-timer-cases.cjs", import.meta.url), "utf8");
const head = `
  const { createTestBackendFactory } = require("hearsay/bullmq/test");
  const defineCases = require("./cases.cjs");`;
/** The `tick` of `node:test` is synchronous, so `advance` lets promises run after each second. */
const nodeTimers = `
  const { mock, test } = require("node:test");
  async function advance(ms) {
    for (let left = ms; ; left -= 1_000) {
      await new Promise(setImmediate);
      if (left <= 0) return;
      mock.timers.tick(Math.min(left, 1_000));
    }
  }`;

/** Runs a test file. @returns what the runner has printed */
async function run(code: string, program: string, ...args: string[]): Promise<string> {
  const cwd = bullProject({ "cases.cjs": cases, "backend.test.js": head + code });
  const { stdout, stderr } = await promisify(execFile)(program, [...args, "backend.test.js"], {
    cwd,
    timeout: patienceMs,
    killSignal: "SIGKILL",
  }).catch((error) => Promise.reject(new Error(`${error.message}\n${error.stdout}`)));
  expect(stdout + stderr).not.toContain("HearsayWarning");
  return stdout + stderr;
}

const allPassed = /# pass [1-9]\d*\n# fail 0\n# cancelled 0\n/;

test("the mock timers of node:test control the test backend", async () => {
  const code = `${nodeTimers}
    defineCases(test, createTestBackendFactory, {
      install: (now) => mock.timers.enable({ apis: ["setTimeout", "setInterval", "Date"], now }),
      uninstall: () => mock.timers.reset(),
      set: (now) => mock.timers.setTime(now),
      skip: (ms) => mock.timers.tick(ms),
      advance,
    });`;
  expect(await run(code, process.execPath, "--test-reporter=tap")).toMatch(allPassed);
});

test("the test backend follows the timers of node:test if Date is real", async () => {
  const code = `${nodeTimers}
    const assert = require("node:assert/strict");
    const { Queue, setDefaultBackendFactory, Worker } = require("bullmq");
    test("delays and schedulers", async () => {
      mock.timers.enable({ apis: ["setTimeout"] });
      setDefaultBackendFactory(createTestBackendFactory());
      const [connection, runs, minute] = [{}, [], 60_000];
      const queue = new Queue("mail", { connection });
      const worker = new Worker("mail", async ({ name }) => runs.push(name), { connection });
      await queue.upsertJobScheduler("tick", { every: 25 * minute });
      await queue.add("later", {}, { delay: 35 * minute });
      await advance(30 * minute);
      assert.deepEqual(runs, ["tick", "tick"]);
      await advance(50 * minute);
      assert.deepEqual(runs, ["tick", "tick", "later", "tick", "tick"]);
      await worker.close();
      await queue.close();
    });`;
  expect(await run(code, process.execPath, "--test-reporter=tap")).toMatch(allPassed);
});

test.skipIf(hasNoOthers)(
  "Jest's fake timers control the test backend, although they also replace nextTick and queueMicrotask",
  async () => {
    const code = `
    defineCases(test, createTestBackendFactory, {
      install: (now) => jest.useFakeTimers({ now }),
      uninstall: () => jest.useRealTimers(),
      set: (now) => jest.setSystemTime(now),
      skip: (ms) => jest.advanceTimersByTime(ms),
      advance: (ms) => jest.advanceTimersByTimeAsync(ms),
    });`;
    const output = await run(code, within(".bin/jest"), `--testTimeout=${patienceMs}`);
    expect(output).toMatch(/^Tests: +(\d+) passed, \1 total$/m);
    expect(output).not.toContain("did not exit");
  },
);

test.skipIf(hasNoOthers)("Sinon's fake timers control the test backend", async () => {
  const code = `
    const { test } = require("node:test");
    const { install } = require(${JSON.stringify(within("@sinonjs/fake-timers"))});
    let clock;
    defineCases(test, createTestBackendFactory, {
      // The runner's own streams need nextTick.
      install: (now) => (clock = install({ now, toNotFake: ["nextTick"] })),
      uninstall: () => clock.uninstall(),
      set: (now) => clock.setSystemTime(now),
      skip: (ms) => clock.tick(ms),
      advance: (ms) => clock.tickAsync(ms),
    });`;
  expect(await run(code, process.execPath, "--test-reporter=tap")).toMatch(allPassed);
});
