/** Runs `npm run check` as a user would. */
import { type Ended, runToEnd, zeroUnlessRead } from "../../support/exit-codes.ts";

/** @returns the exit code and the output */
export function runChecker(...words: string[]): Promise<Ended> {
  return runToEnd(process.execPath, ["tools/checker/main.ts", ...words]);
}

/** The same with `--json`, and with the lines parsed. */
export async function eventsOfChecker(...words: string[]) {
  const { code, stdout, stderr } = await runChecker("--json", ...words);
  const events = stdout.split("\n").flatMap((line) => (line === "" ? [] : JSON.parse(line)));
  return zeroUnlessRead({ code, stderr, events }, "the checker", stderr);
}
