/** `--help` is the reference of the command line, so it must be complete. */
import type { Option } from "commander";
import { describe, expect, test } from "vitest";
import { makeProgram } from "../../src/operate/cli/program.ts";
import { helpColumns, helpOf, withSubcommands } from "../../tools/build/help.ts";

const commands = withSubcommands(makeProgram());

/** A switch is off unless it is given, and a flag that can be repeated starts as an empty list. */
function hasDefault({ required, optional, flags, description }: Option): boolean {
  return (required || optional) && !description.includes("can be repeated") && !flags.endsWith("<fault>");
}

test("the subcommands of subcommands are checked too", () => {
  expect(commands.map(([words]) => words)).toEqual(
    expect.arrayContaining(["hearsay", "hearsay peer", "hearsay queue import", "hearsay sim replay"]),
  );
});

describe.each(commands)("the help of %s", (words, command) => {
  const layout = command.createHelp();
  const help = helpOf(command);

  test("describes the command, and each argument and flag", () => {
    expect(command.description()).not.toBe("");
    const bare = (text: string) => text.replace(/\(default:.*/, "").trim() === "";
    expect(command.registeredArguments.filter((one) => bare(one.description)).map((one) => one.name())).toEqual([]);
    expect(command.options.filter((one) => bare(one.description) || !help.includes(one.flags))).toEqual([]);
  });

  test("states the default of each optional argument and each flag with a value", () => {
    const texts = [
      ...command.registeredArguments
        .filter(({ required }) => !required)
        .map((one) => `${one.name()}: ${layout.argumentDescription(one)}`),
      ...command.options.filter(hasDefault).map((one) => `${one.flags}: ${layout.optionDescription(one)}`),
    ];
    expect(texts.filter((text) => !/[( ]default: /.test(text))).toEqual([]);
  });

  test(`fits into ${helpColumns} columns`, () => {
    expect(help.split("\n").filter((line) => line.length > helpColumns)).toEqual([]);
  });

  test("has examples, or its parent has, and they use only flags that exist", () => {
    const examples = (help.includes("Examples:") ? help : helpOf(command.parent!)).split("Examples:\n")[1] ?? "";
    const calls = examples.match(/\bhearsay [^|#>\n]*/g) ?? [];
    expect(calls, words).not.toEqual([]);
    for (const call of calls) {
      const [, called] = commands.findLast(([start]) => `${call} `.startsWith(`${start} `))!;
      const flags: string[] = call.match(/(?<= )--[a-z-]+/g) ?? [];
      expect(
        called.options.map(({ long }) => long),
        call,
      ).toEqual(expect.arrayContaining(flags));
    }
  });
});
