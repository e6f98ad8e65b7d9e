/** Runs the TypeScript compiler for tests that expect no errors, or certain ones. */
import { execFile } from "node:child_process";
import { isAbsolute } from "node:path";

/**
 * The compiler's errors. Empty if there are none.
 *
 * A compiler that has checked nothing prints no errors either. So it must also list the files that it has read, and its
 * exit code must agree with its output.
 *
 * @throws Error as a rejection, if the compiler did not start, has crashed or has read no file
 */
export function compilerErrors(words: readonly string[], compiler = "node_modules/.bin/tsc"): Promise<string> {
  return new Promise((resolve, reject) => {
    execFile(compiler, [...words, "--listFiles"], { maxBuffer: 2 ** 26 }, (failure, stdout, stderr) => {
      const lines = stdout.split(/\r?\n/);
      const isListedFile = (line: string) => isAbsolute(line) && /\.(?:[cm]?[jt]sx?|json)$/.test(line);
      const errors = lines.filter((line) => line !== "" && !isListedFile(line)).join("\n");
      const hasReportedErrors = typeof failure?.code === "number" && /\berror TS\d+/.test(errors);
      if (failure === null ? lines.some(isListedFile) : hasReportedErrors) return resolve(errors + stderr);
      const end = failure?.signal ?? failure?.code ?? 0;
      reject(new Error(`${compiler} has not checked the program, and ended with ${end}:\n${errors}${stderr}`));
    });
  });
}
