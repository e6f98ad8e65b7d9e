/** Turns the function that runs a command into an action of commander. */
import type { Command } from "commander";
import type { OutputOptions } from "./terminal/output.ts";

/**
 * The action of a command. `work` gets the command's arguments and then its options, and resolves with the exit code.
 *
 * Every start loads the files of all commands, for their flags. So `work` should load sockets, the simulator and the
 * admin endpoint with `import()`, which keeps help and usage errors fast.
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
