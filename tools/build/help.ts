/** The help of every command, for the site and the tests. */
import type { Command } from "commander";

/** The width of the narrowest terminal that the help is written for. */
export const helpColumns = 80;

/** A command and all its visible subcommands, each with the words that call it, such as `hearsay queue add`. */
export function withSubcommands(command: Command, words = command.name()): (readonly [string, Command])[] {
  const inner = command.createHelp().visibleCommands(command);
  return [[words, command], ...inner.flatMap((one) => withSubcommands(one, `${words} ${one.name()}`))];
}

/** What `--help` prints. Unlike `helpInformation`, this includes the notes and examples. */
export function helpOf(command: Command): string {
  let text = "";
  command.configureOutput({
    writeOut: (part) => {
      text += part;
    },
    getOutHelpWidth: () => helpColumns,
    getOutHasColors: () => false,
  });
  command.outputHelp();
  return text;
}
