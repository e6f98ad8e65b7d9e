// Prints the failures, each step's time and the last line of `.ci/run` and `.ci/full`. Arguments: the folder with the
// list of steps and Vitest's reports, the seconds of the whole script, and its exit code so far.
import { existsSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";

const [folder, totalSeconds, scriptCode] = process.argv.slice(2);
const read = (name) => (existsSync(join(folder, name)) ? readFileSync(join(folder, name), "utf8") : "");
const steps = read("steps")
  .split("\n")
  .flatMap((line) => (line === "" ? [] : [line.split("\t")]));
let passed = 0;
let failed = 0;

/** A service may keep only the end of a long log, so each failure is named here again. */
function fail(what, message = "") {
  console.log(`FAILED ${what}\n${message.split("\n").slice(0, 12).join("\n").slice(0, 1_500)}`);
  failed++;
}

for (const [step, , exitCode] of steps) {
  const report = read(`${step}.json`);
  const files = report === "" ? [] : JSON.parse(report).testResults;
  const failedBefore = failed;
  for (const { name, status, message, assertionResults } of files) {
    const failures = assertionResults.filter((test) => test.status === "failed");
    for (const test of failures) fail(`${relative(".", name)}: ${test.fullName}`, test.failureMessages[0]);
    passed += assertionResults.filter((test) => test.status === "passed").length;
    // A file also fails if it can't be loaded, or in a hook.
    if (status === "failed" && failures.length === 0) fail(relative(".", name), message);
  }
  // A failed build, a dead worker and an unhandled error belong to no test.
  if (failed === failedBefore && exitCode !== "0") fail(`${step}: exit code ${exitCode}`);
  else if (failed === failedBefore && step.startsWith("test") && files.length === 0) fail(`${step}: no test has run`);
}
if (failed === 0 && scriptCode !== "0") fail(`the script has ended early: exit code ${scriptCode}`);

const clock = (seconds) => `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`.padStart(6);
for (const [step, seconds, exitCode] of steps)
  console.log(`${clock(seconds)}  ${step}${exitCode === "0" ? "" : " (failed)"}`);
console.log(`${clock(totalSeconds)}  in total, as some steps overlap`);
console.log(`${passed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
