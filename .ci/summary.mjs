// Prints the last line of `.ci/run`. Arguments: how many other steps failed, then the JSON report and the exit code of each run of Vitest.
import { existsSync, readFileSync } from "node:fs";

const [failedSteps, ...runs] = process.argv.slice(2);
let passed = 0;
let failed = Number(failedSteps);

for (let at = 0; at < runs.length; at += 2) {
  const [path, exitCode] = [runs[at], runs[at + 1]];
  const files = existsSync(path) ? JSON.parse(readFileSync(path, "utf8")).testResults : [];
  const failedBefore = failed;
  for (const { status, assertionResults } of files) {
    const count = (wanted) => assertionResults.filter((test) => test.status === wanted).length;
    passed += count("passed");
    // A file also fails if it can't be loaded, or in a hook.
    failed += Math.max(count("failed"), status === "failed" ? 1 : 0);
  }
  // A failed build, a dead worker and an unhandled error belong to no test.
  if (failed === failedBefore && (exitCode !== "0" || files.length === 0)) failed++;
}

console.log(`${passed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
