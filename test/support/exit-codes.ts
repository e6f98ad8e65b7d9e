/** Keeps a test from passing although a program that it ran has failed. */
import { type ExecFileOptions, execFile } from "node:child_process";
import { checkAtEnd } from "./cleanup.ts";

/** What a program that has ended left behind. */
export interface Ended {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Returns a copy whose `code` must be 0 unless the test reads it. Otherwise the test fails when it ends. */
export function zeroUnlessRead<Result extends { readonly code: number | null }>(
  result: Result,
  command: string,
  stderr: string,
): Result {
  let isRead = false;
  checkAtEnd(() => {
    if (result.code !== 0 && !isRead)
      throw new Error(`the test ignores that ${command} has ended with ${result.code}:\n${stderr}`);
  });
  return {
    ...result,
    get code() {
      isRead = true;
      return result.code;
    },
  };
}

/**
 * Runs a program that may fail. See {@link zeroUnlessRead} for its exit code.
 *
 * @throws Error as a rejection, if the program did not start, or a signal or the timeout has ended it
 */
export async function runToEnd(program: string, words: readonly string[], options?: ExecFileOptions): Promise<Ended> {
  const command = [program, ...words].join(" ");
  const ended = await new Promise<Ended>((resolve, reject) => {
    execFile(program, words, { ...options, encoding: "utf8" }, (failure, stdout, stderr) => {
      const code = failure === null ? 0 : failure.code;
      if (typeof code === "number" && !failure?.killed) resolve({ code, stdout, stderr });
      else reject(new Error(`${command} has ended with ${failure?.signal ?? code}:\n${stderr}`));
    });
  });
  return zeroUnlessRead(ended, command, ended.stderr);
}
