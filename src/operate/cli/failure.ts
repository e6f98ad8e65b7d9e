/** Errors that end a command: one line on stderr, and an exit code for scripts. */
import { type Command, CommanderError } from "commander";
import { HearsayError, type HearsayErrorCode } from "../../peer/api/errors.ts";
import { ExposedError, IdentityError, ListenError, SeedsFileError } from "../../peer/net/errors.ts";
import { withoutKeys } from "../../peer/net/security/key-text.ts";
import {
  exitAlone,
  exitConfig,
  exitFailed,
  exitPortForbidden,
  exitPortTaken,
  exitTimeout,
  exitUsage,
  exitWrongNetwork,
} from "./exit-codes.ts";

/** Ends a command with one line on stderr and an exit code. */
export class Failure extends Error {
  /** One of `exit-codes.ts`. */
  readonly exitCode: number;

  constructor(message: string, exitCode: number, cause?: unknown) {
    // Error messages quote arguments, and the user may have passed a secret by mistake, so secrets are redacted.
    super(withoutKeys(message), { cause });
    this.name = "Failure";
    this.exitCode = exitCode;
  }
}

/** A {@link Failure} with the exit code for wrong usage. */
export function usageFailure(message: string): Failure {
  return new Failure(message, exitUsage);
}

/**
 * Runs code that reads a user-supplied file or value. An error becomes a usage failure with the message `what: reason`.
 */
export function orUsageFailure<Result>(what: string, read: () => Result): Result {
  try {
    return read();
  } catch (error) {
    throw usageFailure(`${what}: ${(error as Error).message}`);
  }
}

/** Turns any error into a message for the user and an exit code. */
export function failureOf(error: unknown): Failure {
  if (error instanceof Failure) return error;
  if (error instanceof SeedsFileError) return new Failure(error.message, exitConfig, error);
  if (error instanceof IdentityError) return new Failure(error.message, exitConfig, error);
  if (error instanceof ListenError) return new Failure(error.message, listenCodes[error.code], error);
  if (error instanceof ExposedError) return new Failure(`${error.danger}. ${exposedRemedies}`, exitUsage, error);
  if (error instanceof HearsayError) return new Failure(error.message, peerCodes[error.code] ?? exitFailed, error);
  const message = error instanceof Error ? error.message : String(error);
  return new Failure(`unexpected: ${message.replace(/\s*\n\s*/g, " ")}`, exitFailed, error);
}

/** The remedies in terms of flags. The message of {@link ExposedError} names the library's options instead. */
const exposedRemedies =
  'Give all peers and seeds the same secret with --secret-file ("npx --no hearsay secret" prints one), or --insecure if you want links without encryption';

const listenCodes: Readonly<Record<ListenError["code"], number>> = {
  "port-taken": exitPortTaken,
  "port-forbidden": exitPortForbidden,
  "no-such-interface": exitPortForbidden,
  "listen-failed": exitFailed,
};

const peerCodes: Readonly<Partial<Record<HearsayErrorCode, number>>> = {
  "bad-option": exitUsage,
  "bad-payload": exitUsage,
  "bad-topic": exitUsage,
  "too-large": exitUsage,
  alone: exitAlone,
  timeout: exitTimeout,
  "wrong-network": exitWrongNetwork,
  "wrong-secret": exitWrongNetwork,
};

/** Like {@link failureOf}, but a usage error of commander also points to the help of the command. */
export function refusalOf(error: unknown, program: Command, args: readonly string[]): Failure {
  if (!(error instanceof CommanderError)) return failureOf(error);
  // Commander has printed the subcommands, and its message is only a placeholder.
  const message = error.code === "commander.help" ? "missing command" : oneLine(error.message);
  return usageFailure(`${message}; see ${helpFor(program, args)}`);
}

function oneLine(message: string): string {
  return message
    .replace(/^error: /, "")
    .replace(/\s*\n\s*/g, " ")
    .replace(/\.$/, "");
}

/** The help of the innermost command that was named. */
function helpFor(program: Command, args: readonly string[]): string {
  let command = program;
  let line = program.name();
  for (const word of args) {
    const named = command.commands.find((known) => known.name() === word);
    if (named === undefined) break;
    command = named;
    line += ` ${word}`;
  }
  return `${line} --help`;
}
