/** `npm run surface`: renews the report of the types, flags and routes that the manual shows. */
import { readFileSync, writeFileSync } from "node:fs";
import { currentSurface, reportFile } from "./current.ts";
import { documentedNames, unannouncedLosses, wordOf } from "./documented.ts";
import { reportOf } from "./report.ts";

const surface = currentSurface();
const report = readFileSync(reportFile, "utf8");
const lost = unannouncedLosses(surface, report, readFileSync("CHANGELOG.md", "utf8"));
if (lost.length === 0) {
  const documented = documentedNames(".");
  // Programs go on using a name after its page has been shortened, so a name leaves the report only with the product.
  const listed = new Set(report.split(/\r?\n/).flatMap((line) => line.split(": ")[1]?.split(" ") ?? []));
  const isDocumented = (name: string): boolean => listed.has(name) || documented.has(wordOf(name));
  writeFileSync(reportFile, reportOf(surface, isDocumented));
} else {
  for (const path of lost) console.error(`gone: ${path}`);
  console.error("The manual has shown these names. Keep them, or give each one's replacement in CHANGELOG.md");
  process.exitCode = 1;
}
