/** `npm run surface`: renews the report of the types, flags and routes that the manual shows. */
import { readFileSync, writeFileSync } from "node:fs";
import { currentSurface, reportFile } from "./current.ts";
import { documentedNames, unannouncedLosses, wordOf } from "./documented.ts";
import { reportOf } from "./report.ts";

const surface = currentSurface();
const lost = unannouncedLosses(surface, readFileSync(reportFile, "utf8"), readFileSync("CHANGELOG.md", "utf8"));
if (lost.length === 0) {
  const documented = documentedNames(".");
  const isDocumented = (name: string): boolean => documented.has(wordOf(name));
  writeFileSync(reportFile, reportOf(surface, isDocumented));
} else {
  for (const path of lost) console.error(`gone: ${path}`);
  console.error("The manual has shown these names. Keep them, or give each one's replacement in CHANGELOG.md");
  process.exitCode = 1;
}
