/** The checker runs without a compile step, so a type error could otherwise turn one of its checks off unnoticed. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, test } from "vitest";

test("the checker and the fingerprint tool compile with the settings of the sources", async () => {
  const compiling = promisify(execFile)(process.execPath, ["node_modules/typescript/bin/tsc", "-p", "tools/checker"]);
  const { stdout } = await compiling.catch((error: Error & { readonly stdout: string }) => ({
    stdout: error.stdout || error.message,
  }));
  expect(stdout).toBe("");
});
