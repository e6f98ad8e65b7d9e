/** The flags and subcommands that `hearsay queue` and `hearsay keys` share. */
import { Command } from "commander";
import { contactOptions, portOption, secondsOption } from "../options/flags.ts";
import { countValue } from "../options/values.ts";

type Kind = "queue" | "store";

/** A subcommand that joins the network for a moment. */
export function visitingCommand(name: string, summary: string, kind: Kind): Command {
  return contactOptions(new Command(name).description(summary))
    .addOption(portOption())
    .addOption(secondsOption("--timeout <time>", `timeout for joining, and then for each response of the ${kind}`, 10));
}

/** `recover`, without its action. @param all - what it covers if it gets no name */
export function recoverCommand(kind: Kind, all: string): Command {
  return visitingCommand("recover", "continue without voters that are gone for good; what only they had is lost", kind)
    .argument(`[${kind}]`, `name of the ${kind} (default: ${all})`)
    .option(
      "--copies <count>",
      "copies from now on; 1 continues on one machine (default: as before)",
      countValue(1, 1e12),
    )
    .option("--yes", "do not ask for confirmation in a terminal");
}

/** @param help - by the name of a subcommand, the text that follows its options */
export function withSubcommands(
  parent: Command,
  commands: readonly Command[],
  help: Readonly<Record<string, string>>,
): Command {
  for (const command of commands) {
    const text = help[command.name()];
    parent.addCommand(text === undefined ? command : command.addHelpText("after", text));
  }
  return parent;
}
