/** Asks before a command does something that can't be undone. */
import { printable } from "../../../../peer/observe/format.ts";
import { exitFailed } from "../../exit-codes.ts";
import { Failure, usageFailure } from "../../failure.ts";
import type { StandardInput } from "../../terminal/standard-input.ts";

/** Prints the question on stderr, and reads one line. Anything but yes means no. */
export async function isConfirmed(input: StandardInput, question: string): Promise<boolean> {
  process.stderr.write(`${printable(question)} This can't be undone. [y/N] `);
  const answer = await input.next();
  return typeof answer === "string" && /^y(es)?$/i.test(answer.trim());
}

/** Throws unless the user agrees. A script can't be asked, and must pass `--yes`. */
export async function confirmDeletion(input: StandardInput, what: string): Promise<void> {
  if (!process.stdin.isTTY) throw usageFailure(`this would delete ${what}; pass --yes to confirm`);
  if (!(await isConfirmed(input, `Delete ${what}?`))) throw new Failure("nothing was deleted", exitFailed);
}
