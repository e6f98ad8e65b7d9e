/** The layout of `--help`. Commander wraps descriptions, but not the texts after them, which keep within 80 columns. */
import { Help, type HelpConfiguration } from "commander";

/** The heading of the flags that most commands share. */
export const networkGroup = "Options for the network:";

/** Keeps the help readable in a terminal of 80 columns. */
export const helpLayout: HelpConfiguration = {
  // By default, Commander stops wrapping when a long flag leaves fewer than 40 columns for its text.
  minWidthToWrap: 24,
  subcommandTerm: (command) => [command.name(), ...command.aliases()].join("|"),
  // A command's own flags come before the shared ones, in whichever order they were added.
  groupItems(all, visible, groupOf) {
    const groups = [...Help.prototype.groupItems<(typeof all)[number]>(all, visible, groupOf)];
    return new Map(groups.sort(([a], [b]) => Number(a === networkGroup) - Number(b === networkGroup)));
  },
};
