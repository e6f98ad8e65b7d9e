/** What commands see of a connection and of its server. */
import type { Hub } from "../hub.ts";
import type { Publisher } from "../network/outbox.ts";
import type { LateReply } from "../output.ts";
import type { Binary } from "../resp/binary.ts";
import type { Protocol } from "../resp/replies.ts";
import type { Statistics } from "../statistics.ts";
import type { Subscriber } from "../subscriptions.ts";

/** The release of Redis whose pub/sub this server follows. Clients choose their commands by it. */
export const redisVersion = "7.2.0";

/** The server of a connection. */
export interface Host {
  readonly hub: Hub;
  readonly clients: Set<Session>;
  /** 0 on a Unix socket. */
  readonly port: number;
  readonly maxClients: number;
  /** When the server started, by `performance.now()`. */
  readonly startedAt: number;
  readonly hasPassword: boolean;
  /** Whether `PUBLISH` counts the subscribers of all peers. */
  readonly countsNetwork: boolean;
  readonly statistics: Statistics;
  /** The SHA-1 of each script that `EVALSHA` may name. */
  readonly scriptDigests: Set<string>;
  isPassword(guess: Binary): boolean;
  /** Logs a warning. @returns false if the line was dropped by the rate limit */
  warn(line: string): boolean;
}

/** The commands between `MULTI` and `EXEC`. */
export interface Transaction {
  readonly queued: { readonly name: string; readonly command: Command; readonly words: readonly Binary[] }[];
  bytes: number;
  /** Whether a command was refused. `EXEC` then runs none. */
  hasFailed: boolean;
}

/** The state of a connection. */
export interface Session extends Subscriber, Publisher {
  readonly host: Host;
  readonly id: number;
  readonly address: string;
  /** The client's address and name, for the log. */
  readonly title: string;
  /** When the client connected, and when it last sent anything, by `performance.now()`. */
  readonly connectedAt: number;
  readonly activeAt: number;
  readonly unreadBytes: number;
  /** The names that the client has set with `CLIENT SETNAME`, `CLIENT SETINFO` or `HELLO`. */
  readonly labels: Record<"name" | "lib-name" | "lib-ver", Binary>;
  /** Set by `CLIENT REPLY`. */
  readonly silence: { isOff: boolean; skipsThis: boolean; skipsNext: boolean };
  protocol: Protocol;
  /** The selected database. It is only displayed, because all databases share the same channels. */
  database: number;
  isAuthenticated: boolean;
  transaction: Transaction | undefined;
  reply(reply: Binary | LateReply): void;
  /** Writes the confirmation of a subscription, which `CLIENT REPLY` does not silence. */
  confirm(confirmation: Binary): void;
  /** Closes the connection after sending the pending replies. */
  end(): void;
  /** Like `end`, but on the server's initiative. A reason is logged. */
  disconnect(why?: string): void;
}

/** A command, or a subcommand. */
export interface Command {
  /** Number of words including the command's name, as in Redis. A negative value gives the minimum. */
  readonly arity: number;
  /** The arguments that `HELP` shows. Only subcommands have this field. */
  readonly usage?: string;
  readonly worksBeforeAuth?: boolean;
  /** Whether a subscribed connection may use the command in RESP2. */
  readonly worksSubscribed?: boolean;
  /** Whether the command runs at once inside `MULTI`, instead of being queued. */
  readonly isNeverQueued?: boolean;
  /** If this returns false, the request gets the same error as an unsupported key command. Default: true. */
  accepts?(words: readonly Binary[]): boolean;
  /** The memory that a request needs beyond its words. Default: 0. */
  copiedBytes?(words: readonly Binary[]): number;
  /** @returns the reply, or undefined if the command has already written it or has none */
  run(session: Session, words: readonly Binary[]): Binary | LateReply | undefined;
}

/** Commands by their names in lower case. A subcommand's name is like `client|id`. */
export type Commands = Readonly<Record<string, Command>>;

/** Runs a command, counts it, and replies. */
export function runCommand(session: Session, name: string, command: Command, words: readonly Binary[]): void {
  const startMs = performance.now();
  const reply = command.run(session, words);
  const totals = session.host.statistics.of(name);
  totals.calls++;
  totals.ms += performance.now() - startMs;
  if (typeof reply === "string" && reply[0] === "-") totals.failed++;
  if (reply !== undefined) session.reply(reply);
}

/** Whether a connection has any subscription. */
export function isSubscribed({ names }: Session): boolean {
  return names.channel.size + names.pattern.size + names.shard.size > 0;
}

/** Redis' error message for a wrong number of arguments. */
export function wrongArity(name: string): string {
  return `ERR wrong number of arguments for '${name}' command`;
}

/** A client's word as Redis quotes it in an error: cut, and only up to a zero byte. */
export function quoted(word: Binary, maxBytes = 128): Binary {
  return `'${word.slice(0, maxBytes).split("\0", 1)[0]}'`;
}

/** Lowercases a word for comparison with a keyword. Keywords are short, so a long word is truncated first. */
export function keywordOf(word: Binary): string {
  return word.slice(0, 32).toLowerCase();
}
