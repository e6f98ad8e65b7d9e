/** Asks before a command does something that can't be undone. */
import { printable } from "../../../observe/format.js";
import type { StandardInput } from "../../terminal/standard-input.js";

/** Prints the question on stderr, and reads one line. Anything but yes means no. */
export async function isConfirmed(input: StandardInput, question: string): Promise<boolean> {
  process.stderr.write(`${printable(question)} This can't be undone. [y/N] `);
  const answer = await input.next();
  return typeof answer === "string" && /^y(es)?$/i.test(answer.trim());
}
