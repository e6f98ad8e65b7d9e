/**
 * Finds the command of a request, checks whether it may run, and runs or queues it. The checks run in the same order as
 * in Redis.
 */
import type { Binary } from "../resp/binary.ts";
import { error } from "../resp/replies.ts";
import { commands, containers } from "./command-table.ts";
import { keyCommands } from "./key-commands.ts";
import { type Command, isSubscribed, keywordOf, quoted, runCommand, type Session, wrongArity } from "./session.ts";
import { queue } from "./transaction-commands.ts";

/**
 * A web page can make a browser send an HTTP request to this port, with Redis commands in its body. Lines that begin
 * with these words precede the body, so the client is disconnected before any of those commands runs.
 */
const httpWords: ReadonlySet<string> = new Set(["post", "host:"]);

/** Clients send these commands to detect optional features, and work without them. So their refusal is not logged. */
const probes: ReadonlySet<string> = new Set(["client|maint_notifications"]);
const noKeys = "Hearsay is not a key-value store. It has pub/sub, but no keys or scripts";

/** Handles a request of at least one word. */
export function dispatch(session: Session, words: readonly Binary[]): void {
  const first = keywordOf(words[0]!);
  const name = words.length > 1 && containers.has(first) ? `${first}|${keywordOf(words[1]!)}` : first;
  const command = first.includes("|") ? undefined : commands.get(name);
  if (command === undefined) {
    if (httpWords.has(first)) session.disconnect("it sent an HTTP request, perhaps for a web page");
    else {
      // Each refused command is logged only once, so `GET / HTTP/1.1` must not count as Redis' `GET`. An HTTP request
      // is logged at its `Host:` line instead.
      const isQuiet = probes.has(name) || (words.length === 3 && words[2]!.startsWith("HTTP/"));
      if (!isQuiet) report(session, name, keyCommands.has(first) ? noKeys : "Hearsay has no such command");
      refuse(session, name, whyUnknown(first, words));
    }
    return;
  }
  const refusal = refusalOf(session, name, command, words);
  if (refusal !== undefined) {
    session.host.statistics.of(name).rejected++;
    report(session, name, refusal.endsWith(noKeys) ? noKeys : refusal.replace(/^ERR /, ""));
    refuse(session, name, refusal);
  } else if (session.transaction === undefined || command.isNeverQueued) runCommand(session, name, command, words);
  else session.reply(queue(session.transaction, name, command, words));
}

/** Logs a refused command without its arguments. For an unauthenticated client, the command's name is omitted too. */
function report({ host, title, isAuthenticated }: Session, name: string, why: string): void {
  const shown = name
    .replace("|", " ")
    .replace(/[^ -~]/g, "?")
    .toUpperCase();
  const what = isAuthenticated ? `the command ${shown}: ${why}` : "a command before AUTH";
  host.hub.refusals.add(what, title, (line) => host.warn(line));
}

function refusalOf(session: Session, name: string, command: Command, words: readonly Binary[]): string | undefined {
  const { arity } = command;
  const wordCount = words.length;
  if (arity > 0 ? wordCount !== arity : wordCount < -arity) return wrongArity(name);
  if (!session.isAuthenticated && !command.worksBeforeAuth) return "NOAUTH Authentication required.";
  if (command.accepts?.(words) === false) return `ERR unknown command ${quoted(words[0]!)}: ${noKeys}`;
  if (session.protocol === 3 || command.worksSubscribed || !isSubscribed(session)) return undefined;
  return `ERR Can't execute '${name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context`;
}

function whyUnknown(first: string, words: readonly Binary[]): Binary {
  const unknown = `ERR unknown command ${quoted(words[0]!)}`;
  if (keyCommands.has(first)) return `${unknown}: ${noKeys}`;
  if (containers.has(first)) {
    if (words.length === 1) return wrongArity(first);
    return `ERR unknown subcommand ${quoted(words[1]!)}. Try ${first.toUpperCase()} HELP.`;
  }
  let shown = "";
  for (let at = 1; at < words.length && shown.length < 128; at++) shown += `${quoted(words[at]!, 128 - shown.length)} `;
  return `${unknown}, with args beginning with: ${shown}`;
}

/** A refused command also fails the transaction that it is part of. */
function refuse(session: Session, name: string, message: Binary): void {
  if (name === "exec") {
    session.transaction = undefined;
    session.reply(error(`EXECABORT Transaction discarded because of: ${message.replace(/^ERR /, "")}`));
    return;
  }
  if (session.transaction !== undefined) session.transaction.hasFailed = true;
  session.reply(error(message));
}
