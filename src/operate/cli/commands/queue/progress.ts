/** Reports the progress of a long export, import or purge. */
import type { Output } from "../../terminal/output.ts";

const pauseMs = 1_000;

/** Returns the result of the work, and meanwhile prints each second what `describe` says, if that has changed. */
export async function withProgressReports<Result>(
  output: Output,
  describe: () => string,
  work: Promise<Result>,
): Promise<Result> {
  let last = "";
  using _timer = setInterval(() => {
    const text = describe();
    if (text !== last) output.note(`${text} …`);
    last = text;
  }, pauseMs).unref();
  return await work;
}
