/**
 * Checks the service's environment variables for `hearsay doctor`: its env file, and names that Hearsay does not read.
 */

import { mayListVariables } from "../../../../peer/net/platform/read-variable.ts";
import { decodeText, readFileBytes } from "../../../../peer/net/platform/text-file.ts";
import {
  closestVariable,
  knownVariables,
  settingVariables,
  unknownVariables,
  variablePrefix,
} from "../../../../runtime/variable-names.ts";
import { usageFailure } from "../../failure.ts";
import { type Assignment, parseEnvFile } from "./env-file.ts";
import type { Findings } from "./findings.ts";

/**
 * Replaces the settings of the shell by those of the file, and reports the lines that may not work as they are meant.
 *
 * @returns false if a value has swallowed other lines. The other checks would print it, and it may contain a secret
 * @throws Failure if the file can't be read
 */
export async function useEnvFile(path: string, findings: Findings): Promise<boolean> {
  const bytes = await readFileBytes(path).catch((error: Error) => {
    throw usageFailure(`cannot read --env-file ${path}: ${error.message}`);
  });
  const text = decodeText(bytes);
  const { variables, assignments } = parseEnvFile(bytes);
  const names = settingVariables;
  const ofShell = names.filter((name) => process.env[name] && variables[name] === undefined);
  for (const name of names) {
    if (variables[name] === undefined) delete process.env[name];
    else process.env[name] = variables[name];
  }
  if (ofShell.length > 0) findings.ok("settings", `not in ${path}, so not used: the shell's ${ofShell.join(", ")}`);
  for (const assignment of assignments) checkAssignment(assignment, findings);
  for (const [, name] of text.matchAll(/^[ \t]*(?:export +)?(HEARSAY_\w+)[ \t]*=(?![ \t]*["'`]).*#/gm)) {
    findings.warning("settings", {
      cause: "ambiguous-line",
      text: `the line of ${name} has a #: Node.js and this command end the value there, but Docker and systemd don't`,
      remedy: "put comments on lines of their own, and use a value without #",
    });
  }
  for (const [, name] of text.matchAll(/^[ \t]*(?:export +|set +|\$env:)?(HEARSAY_\w+)/gm)) {
    if (assignments.some((assignment) => assignment.name === name)) continue;
    findings.warning("settings", {
      cause: "ambiguous-line",
      text: `the line of ${name} sets no value`,
      remedy: `write ${name}=value`,
    });
  }
  return !assignments.some(({ name, actual, mistake }) => names.includes(name) && mistake && actual?.includes("="));
}

/** Reports misspelled variables of this process. */
export function checkVariables(findings: Findings): void {
  if (mayListVariables()) for (const name of unknownVariables()) checkName(name, false, findings);
  else findings.skipped("settings", "misspelled variables: Deno lists them only with a plain --allow-env");
}

/**
 * Reports a misspelled or misread assignment. It never prints the value, which may have swallowed a secret from the
 * next line.
 */
function checkAssignment({ name, line, actual, mistake }: Assignment, findings: Findings): void {
  checkName(name, name.toUpperCase().startsWith(variablePrefix), findings);
  if (mistake === undefined || !knownVariables.includes(name)) return;
  const [reason, remedy] = mistake;
  const effect = actual === undefined ? "does not set" : "reads a different value for";
  const text = `Node.js ${process.versions.node} ${effect} ${name} (line ${line}): ${reason}`;
  findings.problem("settings", { cause: "misread-line", text, remedy });
}

function checkName(name: string, isOurs: boolean, findings: Findings): void {
  if (knownVariables.includes(name)) return;
  const meant = closestVariable(name);
  if (meant === undefined && !isOurs) return;
  findings.warning("settings", {
    cause: "unknown-variable",
    text: `Hearsay does not read the variable ${name}`,
    remedy: meant === undefined ? "remove it, unless your own code reads it" : `use ${meant}, if that is what you mean`,
  });
}
