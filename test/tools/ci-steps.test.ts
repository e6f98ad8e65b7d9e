/** The steps of `.ci/run` and `.ci/full`: no failure may get lost on the way to the last line. */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect, test } from "vitest";
import { tempFolder } from "../support/cleanup.js";

function runScript(lines, options = {}) {
  const { status, stdout } = spawnSync("bash", ["-c", `source .ci/steps.sh\n${lines}`], {
    encoding: "utf8",
    ...options,
  });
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
  ["the script itself", "false", "0 passed, 1 failed"],
])("a failure of %s fails the script", (_what, lines, summary) => {
  const { status, lastLine } = runScript(lines);
  expect([status, lastLine]).toEqual([1, summary]);
});

/** A repository with the scripts, and the options that run them there with a lasting folder of results. */
function resumable() {
  const cwd = tempFolder();
  const git = (words) => spawnSync("bash", ["-c", `git -c user.name=a -c user.email=a@a ${words}`], { cwd });
  spawnSync("cp", ["-r", resolve(".ci"), cwd]);
  for (const words of ["init", "add .", "commit -m first"]) git(words);
  return { git, options: { cwd, env: { ...process.env, HEARSAY_CI_RESULTS: join(tempFolder(), "results") } } };
}

test("a run that continues repeats only the interrupted step, and keeps earlier passes and failures", () => {
  const { options } = resumable();
  runScript(`${testStep("true", "passed")}\nstep lint false\nstep site kill -KILL $$`, options);
  const again = ["test", "lint", "site"].map((name) => `step ${name} echo "ran ${name}"`).join("\n");
  const { status, stdout, lastLine } = runScript(again, options);
  expect([status, lastLine, stdout.match(/^ran .*/gm)]).toEqual([1, "1 passed, 1 failed", ["ran site"]]);
});

test("results are refused for a changed working tree, and for another commit", () => {
  const { git, options } = resumable();
  expect(runScript(testStep("true", "passed"), options).status).toBe(0);
  writeFileSync(join(options.cwd, "new.ts"), "");
  expect(runScript("true", options)).toMatchObject({ status: 2, stdout: "" });
  for (const words of ["add .", "commit -m second"]) git(words);
  expect(runScript("true", options)).toMatchObject({ status: 2, stdout: "" });
});
