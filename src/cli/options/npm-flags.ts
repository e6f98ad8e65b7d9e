/**
 * Flags that npm keeps from `npm run seed`, `npm run peer` and the scripts that run `up`.
 *
 * npm takes every flag before `--` for a setting of its own, and passes it on only as a variable: `--port=5001` becomes
 * `npm_config_port=5001`. Of `--port 5001`, that variable is `true`, and `5001` stays an argument.
 */
import type { Command } from "commander";
import { isVisibleVariable } from "../../net/platform/read-variable.js";
import { packageName } from "../../observe/package-files.js";

function npmVariable(name: string): string | undefined {
  return isVisibleVariable(`npm_${name}`) ? process.env[`npm_${name}`] : undefined;
}

/** The value of a flag that npm has kept. The flags of another package's script are that package's, so they don't count. */
function keptValue(script: string, flag: string): string | undefined {
  const value = npmVariable(`config_${flag.slice("--".length).replaceAll("-", "_")}`);
  if (value === undefined || npmVariable("lifecycle_event") !== script) return undefined;
  const owner = npmVariable("package_name");
  return owner !== undefined && owner === packageName() ? value : undefined;
}

/** The port of `npm run seed --port=5001`. */
export function portKeptByNpm(command: "seed" | "peer"): string | undefined {
  const value = keptValue(command, "--port");
  return value === "true" ? undefined : value;
}

/** The scripts of this package that run a command. */
const scripts: Record<string, readonly string[]> = { seed: ["seed"], peer: ["peer"], up: ["classic", "start"] };

/** A warning that names the flags that npm has kept, other than `--port`. Undefined if there is none. */
export function keptFlagsWarning(command: Command): string | undefined {
  const script = scripts[command.name()]?.find((name) => name === npmVariable("lifecycle_event"));
  if (script === undefined) return undefined;
  const kept = command.options.flatMap(({ long }) =>
    long !== undefined && long !== "--port" && keptValue(script, long) !== undefined ? [long] : [],
  );
  if (kept.length === 0) return undefined;
  return `npm has not passed on ${kept.join(", ")}: put -- before the options, as in npm run ${script} -- ${kept[0]} …`;
}
