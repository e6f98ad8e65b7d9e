/** The steps of `.ci/run` and `.ci/full`: no failure may get lost on the way to the last line. */
import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { tempFolder } from "../support/cleanup.ts";

function runScript(lines) {
  const { status, stdout } = spawnSync("bash", ["-c", `source .ci/steps.sh\n${lines}`], { encoding: "utf8" });
  return { status, stdout, lastLine: stdout.trimEnd().split("\n").at(-1) };
}

/** A step that leaves a report like Vitest's, with one test for each status. */
function testStep(command, ...statuses) {
  const assertionResults = statuses.map((status) => ({ status, fullName: "adds", failureMessages: ["1 is not 2"] }));
  const report = JSON.stringify({ testResults: [{ name: "sum.test.ts", status: "passed", assertionResults }] });
  return `echo '${report}' > "$results/test.json"; step test ${command}`;
}

test("the summary has each step's time, and counts the tests", () => {
  const { status, stdout, lastLine } = runScript(`step lint true\n${testStep("true", "passed", "passed")}`);
  expect([status, lastLine]).toEqual([0, "2 passed, 0 failed"]);
  expect(stdout).toMatch(/^ +\d+:\d\d {2}lint\n +\d+:\d\d {2}test$/m);
});

test.each([
  ["a test", testStep("false", "passed", "failed"), "1 passed, 1 failed"],
  ["Vitest outside of any test", testStep("false", "passed"), "1 passed, 1 failed"],
  ["a run without a report", "step test true", "0 passed, 1 failed"],
  ["an earlier step", `step lint false\n${testStep("true", "passed")}`, "1 passed, 1 failed"],
  ["a step in the background", "step site sh -c 'sleep 0.2; false' &", "0 passed, 1 failed"],
  ["a killed installation", "bash() { kill -KILL $BASHPID; }; npm() { true; }; install_all", "0 passed, 1 failed"],
  [
    "a killed series of steps",
    'step() { [ "$1" != site ] || kill -KILL $BASHPID; }; check_sources_and_fixed_seeds',
    "0 passed, 1 failed",
  ],
  ["the script itself", "false", "0 passed, 1 failed"],
])("a failure of %s fails the script", (_what, lines, summary) => {
  const { status, lastLine } = runScript(lines);
  expect([status, lastLine]).toEqual([1, summary]);
});

test("the deployment check fails without micromamba", () => {
  const { status, stderr } = spawnSync("/bin/bash", [".ci/deployment", "."], {
    encoding: "utf8",
    env: { PATH: tempFolder() },
  });
  expect([status, stderr]).toEqual([1, expect.stringContaining("Install micromamba")]);
});
