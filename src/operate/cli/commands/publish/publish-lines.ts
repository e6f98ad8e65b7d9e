/** `hearsay publish --lines`: publishes each line of standard input. */
import { exitUsage } from "../../exit-codes.ts";
import { Failure, failureOf } from "../../failure.ts";
import { tooLong } from "../../terminal/line-splitter.ts";
import type { Output } from "../../terminal/output.ts";
import type { ShutdownSignal } from "../../terminal/shutdown-signal.ts";
import { StandardInput, tooLongText } from "../../terminal/standard-input.ts";

/** Maximum number of lines that wait for their acknowledgement. Further lines wait in the pipe. */
const openMax = 256;

/**
 * Publishes lines until the input ends, a line fails, or the user ends the command. Then waits for the lines that are
 * on their way.
 *
 * @throws {@link Failure} that names the first line that failed
 */
export async function publishLines(
  publish: (line: string) => Promise<void>,
  output: Output,
  shutdown: ShutdownSignal,
): Promise<void> {
  const input = new StandardInput();
  void shutdown.requested.then(() => input.close());
  const failures: { readonly number: number; readonly failure: Failure }[] = [];
  const fail = (number: number, error: unknown): void => {
    failures.push({ number, failure: failureOf(error) });
    // Stops reading, because input such as that of `tail -f` never ends.
    input.close();
  };
  const open: Promise<void>[] = [];
  let count = 0;
  for (let line = await input.next(); line !== undefined; line = await input.next()) {
    const number = ++count;
    if (line === tooLong) fail(number, new Failure(tooLongText, exitUsage));
    else open.push(publish(line).catch((error: unknown) => fail(number, error)));
    if (open.length >= openMax) await open.shift();
    await output.waitForDrain();
  }
  await Promise.all(open);
  const [first, ...later] = failures.sort((a, b) => a.number - b.number);
  if (first === undefined) return input.checkEnd();
  const more = later.length === 0 ? "" : `; ${later.length} of the later lines failed too`;
  const { message, exitCode } = first.failure;
  throw new Failure(`line ${first.number}: ${message}${more}; nothing after line ${count} was sent`, exitCode);
}
