/** All commands, and those that describe them: `COMMAND` and `HELP`. */
import type { Binary } from "../resp/binary.ts";
import { array, bulk, integer, map, nil } from "../resp/replies.ts";
import { clientCommands } from "./client-commands.ts";
import { connectionCommands } from "./connection-commands.ts";
import { pubsubCommands } from "./pubsub-commands.ts";
import { scriptCommands } from "./script-commands.ts";
import { serverCommands } from "./server-commands.ts";
import { type Command, type Commands, keywordOf, type Session } from "./session.ts";
import { transactionCommands } from "./transaction-commands.ts";

/** Commands whose second word is a subcommand. */
export const containers: ReadonlySet<string> = new Set([
  "client",
  "command",
  "config",
  "function",
  "latency",
  "pubsub",
  "script",
  "slowlog",
]);

/** Name, arity, flags, the places of keys, categories, tips, key specifications and subcommands. */
function describe({ protocol }: Session, name: string): Binary {
  const arity = commands.get(name)?.arity ?? (containers.has(name) ? -2 : undefined);
  if (arity === undefined) return nil(protocol);
  const [none, zero] = [array([]), integer(0)];
  return array([bulk(name), integer(arity), none, zero, zero, zero, none, none, none, none]);
}

function describeSome(session: Session, words: readonly Binary[]): Binary {
  const names = words.length > 2 ? words.slice(2).map(keywordOf) : topNames();
  return array(names.map((name) => describe(session, name)));
}

function topNames(): string[] {
  return [...new Set([...commands.keys()].map((name) => name.split("|")[0]!))];
}

function helpOf(container: string): Command {
  return {
    arity: 2,
    run() {
      const own = [...commands].filter(([name]) => name.startsWith(`${container}|`));
      const lines = own.map(([name, { usage = "" }]) => `${name.replace("|", " ").toUpperCase()} ${usage}`.trim());
      return array(lines.map((line) => `+${line}\r\n`));
    },
  };
}

const describingCommands: Commands = {
  command: { arity: -1, run: describeSome },
  "command|info": { arity: -2, usage: "[name ...]", run: describeSome },
  "command|count": { arity: 2, run: () => integer(topNames().length) },
  "command|docs": { arity: -2, run: ({ protocol }) => map(protocol, {}) },
  ...Object.fromEntries([...containers].map((container) => [`${container}|help`, helpOf(container)])),
};

/** Each command by its name in lower case. */
export const commands: ReadonlyMap<string, Command> = new Map(
  [
    pubsubCommands,
    connectionCommands,
    clientCommands,
    transactionCommands,
    scriptCommands,
    serverCommands,
    describingCommands,
  ].flatMap((some) => Object.entries(some)),
);
