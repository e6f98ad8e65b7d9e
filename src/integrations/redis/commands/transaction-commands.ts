/** `MULTI` and `EXEC`. Some clients wrap every pipeline in them. */
import type { Binary } from "../resp/binary.ts";
import { error, ok } from "../resp/replies.ts";
import { argumentOverheadBytes, requestMaxBytes } from "../resp/request-parser.ts";
import { type Command, type Commands, runCommand, type Session, type Transaction } from "./session.ts";

/** The bytes charged for a queued command in addition to its words. */
const commandOverheadBytes = 64;

/** Adds a command to a transaction. @returns the reply */
export function queue(transaction: Transaction, name: string, command: Command, words: readonly Binary[]): Binary {
  transaction.bytes += words.reduce((sum, word) => sum + word.length + argumentOverheadBytes, commandOverheadBytes);
  transaction.bytes += Math.max(0, command.copiedBytes?.(words) ?? 0);
  if (transaction.bytes > requestMaxBytes) {
    transaction.hasFailed = true;
    return error("ERR the transaction is too large: the limit is 128 MiB");
  }
  if (!transaction.hasFailed) transaction.queued.push({ name, command, words });
  return "+QUEUED\r\n";
}

function multi(session: Session): Binary {
  if (session.transaction !== undefined) return error("ERR MULTI calls can not be nested");
  session.transaction = { queued: [], bytes: 0, hasFailed: false };
  return ok;
}

function exec(session: Session): Binary | undefined {
  const { transaction } = session;
  if (transaction === undefined) return error("ERR EXEC without MULTI");
  if (!transaction.hasFailed) {
    session.reply(`*${transaction.queued.length}\r\n`);
    for (const { name, command, words } of transaction.queued) runCommand(session, name, command, words);
  }
  session.transaction = undefined;
  return transaction.hasFailed ? error("EXECABORT Transaction discarded because of previous errors.") : undefined;
}

function discard(session: Session): Binary {
  if (session.transaction === undefined) return error("ERR DISCARD without MULTI");
  session.transaction = undefined;
  return ok;
}

/** The commands of transactions. */
export const transactionCommands: Commands = {
  multi: { arity: 1, isNeverQueued: true, run: multi },
  exec: { arity: 1, isNeverQueued: true, run: exec },
  discard: { arity: 1, isNeverQueued: true, run: discard },
  // Connection pools send `UNWATCH` before they reuse a connection.
  unwatch: { arity: 1, run: () => ok },
};
