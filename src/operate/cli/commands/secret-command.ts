/** `hearsay secret`: creates a secret. */
import { Command } from "commander";
import { action } from "../action.ts";
import { exitFine } from "../exit-codes.ts";
import { Output, type OutputOptions } from "../terminal/output.ts";
import { makeOutputPrivate } from "../terminal/private-output.ts";

/** Defines `hearsay secret`, whose stdout has only the secret, so that it can be redirected to a file. */
export function secretCommand(): Command {
  return new Command("secret")
    .summary("generate a shared secret for encryption and authentication")
    .description(
      "Prints a new secret. Give it to all seeds and peers of a network. They encrypt their links, and refuse programs without it.",
    )
    .addHelpText("after", secretHelp)
    .action(action(runSecret));
}

/** Prints a new secret on stdout, and on stderr its fingerprint, by which logs name it. */
async function runSecret(options: OutputOptions): Promise<number> {
  const { authorityOf, createSecret } = await import("../../../peer/net/security/secret.ts");
  const output = new Output(options);
  const secret = createSecret();
  const { fingerprint } = await authorityOf(secret);
  makeOutputPrivate(output);
  output.line(secret);
  output.jsonLine({ secret, mark: fingerprint });
  output.note(
    `Its fingerprint is ${fingerprint}. Logs and hearsay peers show the first digits of the fingerprint. Keep the secret in a file that only you can read, and give this file with --secret-file`,
  );
  return exitFine;
}

const secretHelp = `
The secret goes to stdout, and its fingerprint to stderr. If stdout is an empty
file that everyone can read, it is made private. Seeds and peers print the first
digits of the fingerprint at startup, and hearsay peers shows which secrets each
peer has.

Examples:
  hearsay secret > ~/secret.txt
  hearsay seed --port 5001 --secret-file ~/secret.txt
  hearsay peer --seed 10.0.0.1:5001 --secret-file ~/secret.txt`;
