// Prints the failures and the last line of `.ci/run`. Arguments: how many other steps failed, then the JSON report and the exit code of each run of Vitest.
import { existsSync, readFileSync } from "node:fs";
import { relative } from "node:path";

const [failedSteps, ...runs] = process.argv.slice(2);
let passed = 0;
let failed = Number(failedSteps);

/** A service may keep only the end of a long log, so each failure is named here again. */
function report(what, message = "") {
  console.log(`FAILED ${what}\n${message.split("\n").slice(0, 12).join("\n").slice(0, 1_500)}`);
}

for (let at = 0; at < runs.length; at += 2) {
  const [path, exitCode] = [runs[at], runs[at + 1]];
  const files = existsSync(path) ? JSON.parse(readFileSync(path, "utf8")).testResults : [];
  const failedBefore = failed;
  for (const { name, status, message, assertionResults } of files) {
    const failures = assertionResults.filter((test) => test.status === "failed");
    for (const test of failures) report(`${relative(".", name)}: ${test.fullName}`, test.failureMessages[0]);
    passed += assertionResults.filter((test) => test.status === "passed").length;
    failed += failures.length;
    // A file also fails if it can't be loaded, or in a hook.
    if (status === "failed" && failures.length === 0) {
      report(relative(".", name), message);
      failed++;
    }
  }
  // A failed build, a dead worker and an unhandled error belong to no test.
  if (failed === failedBefore && (exitCode !== "0" || files.length === 0)) {
    report(`run ${at / 2 + 1} of Vitest, outside of any test: exit code ${exitCode}`);
    failed++;
  }
}

console.log(`${passed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
