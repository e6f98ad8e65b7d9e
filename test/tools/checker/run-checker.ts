/** Runs `npm run checker` as a user would. */
import { execFile } from "node:child_process";

/** @returns the exit code and the output */
export function runChecker(...words: string[]): Promise<{ code: unknown; stdout: string; stderr: string }> {
  return new Promise((resolve) => {
    execFile(process.execPath, ["--import", "tsx", "tools/checker/main.ts", ...words], (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, stdout, stderr }),
    );
  });
}

/** The same with `--json`, and with the lines parsed. */
export async function eventsOfChecker(...words: string[]) {
  const { code, stdout, stderr } = await runChecker("--json", ...words);
  return { code, stderr, events: stdout.split("\n").flatMap((line) => (line === "" ? [] : JSON.parse(line))) };
}
