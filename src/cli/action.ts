/** Connects the work of a command to commander. */
import type { Command } from "commander";
import type { OutputOptions } from "./terminal/output.js";

/**
 * The action of a command. The work gets the command's arguments and then its options, and resolves with the exit code.
 *
 * Every start loads the files of all commands, for their flags. So the work loads sockets, the simulator and the
 * endpoint with `import()`: help and errors about flags then come at once.
 */
export function action<Given extends unknown[]>(
  work: (...given: Given) => Promise<number>,
): (this: Command) => Promise<void> {
  return async function () {
    process.exitCode = await work(...([...this.processedArgs, optionsOf(this)] as Given));
  };
}

/** The options of a command. `--json` and `--no-color` may also stand before its name. */
export function optionsOf(command: Command): OutputOptions {
  const all: readonly OutputOptions[] = [command, ...ancestorsOf(command)].map((one) => one.opts());
  const color = all.every((one) => one.color !== false);
  const json = all.some((one) => one.json === true);
  return { ...command.opts(), color, json };
}

function ancestorsOf({ parent }: Command): Command[] {
  return parent === null ? [] : [parent, ...ancestorsOf(parent)];
}
