/**
 * Checks the service's environment variables for `hearsay doctor`: its env file, and names that Hearsay does not read.
 */
import { decodeText, readFileBytes } from "../../../net/platform/text-file.js";
import { usageFailure } from "../../failure.js";
import { type Assignment, parseEnvFile } from "./env-file.js";
import type { Findings } from "./findings.js";

const prefix = "HEARSAY_";

/** The variables that describe a service, without their prefix. */
const settings: readonly string[] = [
  ...["DATA_DIR", "SEEDS", "PEERS", "LISTEN", "ADVERTISE", "NETWORK", "MAX_PAUSE_MS", "TLS_CERT", "TLS_KEY", "TLS_CA"],
  ...["SECRET", "HTTP_TOKEN", "METRICS_TOKEN", "REDIS_PASSWORD"].flatMap((name) => [name, `${name}_FILE`]),
];
const known: readonly string[] = [...settings, "DEBUG"].map((name) => prefix + name);

/** Maximum edit distance for a suggestion. At three, the short names would match each other. */
const distanceMax = 2;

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
  const names = settings.map((name) => prefix + name);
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

/**
 * Reports misspelled variables of this process. Other unknown names pass, because Kubernetes sets some with our prefix.
 */
export function checkVariables(findings: Findings): void {
  for (const [name, value] of Object.entries(process.env)) {
    const isOfKubernetes = /^(?:tcp|udp):\/\//.test(value!) || /_SERVICE_(?:HOST|PORT)|_PORT_\d+_/.test(name);
    if (value !== "" && !isOfKubernetes) checkName(name, false, findings);
  }
}

/** Values are never printed: a misread one may contain the secret of the next line. */
function checkAssignment({ name, line, actual, mistake }: Assignment, findings: Findings): void {
  checkName(name, name.toUpperCase().startsWith(prefix), findings);
  if (mistake === undefined || !known.includes(name)) return;
  const [reason, remedy] = mistake;
  const effect = actual === undefined ? "does not set" : "reads a different value for";
  const text = `Node.js ${process.versions.node} ${effect} ${name} (line ${line}): ${reason}`;
  findings.problem("settings", { cause: "misread-line", text, remedy });
}

function checkName(name: string, isOurs: boolean, findings: Findings): void {
  if (known.includes(name)) return;
  const meant = closestVariable(name.toUpperCase());
  if (meant === undefined && !isOurs) return;
  findings.warning("settings", {
    cause: "unknown-variable",
    text: `Hearsay does not read the variable ${name}`,
    remedy: meant === undefined ? "remove it, unless your own code reads it" : `use ${meant}, if that is what you mean`,
  });
}

/** The known variable that a name resembles. */
function closestVariable(name: string): string | undefined {
  const [nearest] = known.toSorted((one, other) => distance(name, one) - distance(name, other));
  if (distance(name, nearest!) <= distanceMax) return nearest;
  if (!name.startsWith(prefix)) return undefined;
  const rest = name.slice(prefix.length);
  if (rest === "PORT" || rest === "HOST") return `${prefix}LISTEN`;
  return known.find((one) => name.startsWith(`${one}_`) || one.endsWith(`_${rest}`));
}

/** The Levenshtein distance. */
function distance(one: string, other: string): number {
  let row = Array.from({ length: other.length + 1 }, (_none, index) => index);
  for (const letter of one) {
    const next = [row[0]! + 1];
    for (let at = 0; at < other.length; at++) {
      next.push(Math.min(next[at]! + 1, row[at + 1]! + 1, row[at]! + (letter === other[at] ? 0 : 1)));
    }
    row = next;
  }
  return row.at(-1)!;
}
