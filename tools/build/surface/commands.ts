/** The commands and flags of the command line. */
import type { Command } from "commander";
import { literal, type Surface } from "./report.ts";

/** A command's subcommands, arguments and flags, hidden ones too, with their choices and environment variables. */
export function commandsOf(command: Command): Surface {
  const flags = command.options.flatMap(({ long, short, argChoices = [], envVar }): Surface => {
    const values: Surface = argChoices.map((choice) => [literal(choice), []]);
    if (envVar !== undefined) values.push([`$${envVar}`, []]);
    return [long, short].filter((name) => name !== undefined).map((name) => [name, values]);
  });
  const places: Surface = command.registeredArguments.map((_argument, place) => [`(${place + 1})`, []]);
  const inner = command.commands.flatMap(
    (one): Surface => [one.name(), ...one.aliases()].map((name) => [name, commandsOf(one)]),
  );
  return [...flags, ...places, ...inner];
}
