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

/** Like {@link action}, for work in a file that is loaded only when the command runs. */
export function lazyAction<Given extends unknown[]>(
  load: () => Promise<(...given: Given) => Promise<number>>,
): (this: Command) => Promise<void> {
  return action(async (...given: Given) => (await load())(...given));
}

/** The options of a command, including `--json` and `--no-color`, which may also precede its name. */
export function optionsOf(command: Command): OutputOptions {
  const own: OutputOptions = command.opts();
  const outer = command.parent === null ? {} : optionsOf(command.parent);
  return {
    ...own,
    color: own.color !== false && outer.color !== false,
    json: own.json === true || outer.json === true,
  };
}
