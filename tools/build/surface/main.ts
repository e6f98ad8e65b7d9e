/** `npm run surface`: renews the report of public types, flags and routes. It drops names only with `--drop`. */
import { readFileSync, writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { currentSurface, reportFile } from "./current.js";
import { missingFrom, reportOf } from "./report.js";

const { drop } = parseArgs({ options: { drop: { type: "boolean" } } }).values;
const surface = currentSurface();
const missing = missingFrom(surface, readFileSync(reportFile, "utf8"));
for (const path of missing) console.error(`gone: ${path}`);
if (missing.length === 0 || drop) writeFileSync(reportFile, reportOf(surface));
else {
  console.error("Keep these names, as deprecated ones. If no release has promised them: npm run surface -- --drop");
  process.exitCode = 1;
}
