/** The helpers that run programs must not let a test pass with a broken one. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { diagnosisOf } from "../operate/cli/doctor-findings.ts";
import { Workshop } from "../operate/cli/running.ts";
import { killedAtEnd, tempFolder } from "./cleanup.ts";
import { compilerErrors } from "./compiler.ts";
import { runToEnd } from "./exit-codes.ts";
import { until } from "./patience.ts";

const killsItself = 'process.kill(process.pid, "SIGKILL")';

function programOf(code: string): string {
  const file = join(tempFolder(), "program.cjs");
  writeFileSync(file, `#!${process.execPath}\n${code}`, { mode: 0o755 });
  return file;
}

const start = (code: string) => killedAtEnd(spawn(process.execPath, ["-e", code]));
const run = (code: string) => runToEnd(process.execPath, ["-e", code]);
const command = (code: string) => new Workshop(undefined, programOf(code)).run([]);

test.each([
  ["fails in silence", "process.exit(1)"],
  ["succeeds without reading a file", ""],
  ["is killed after its first file", `console.log("/a.ts"); ${killsItself}`],
])("a compiler that %s has checked nothing", async (_what, code) => {
  await expect(compilerErrors([], programOf(code))).rejects.toThrow("has not checked the program");
});

test("a program that is missing or killed has no exit code", async () => {
  const missing = join(tempFolder(), "missing");
  await expect(compilerErrors([], missing)).rejects.toThrow("ENOENT");
  await expect(runToEnd(missing, [])).rejects.toThrow("ENOENT");
  await expect(run(killsItself)).rejects.toThrow("has ended with SIGKILL");
  await expect(command(killsItself).exit()).rejects.toThrow("has ended with SIGKILL");
});

test("a doctor that prints nothing gives no diagnosis", async () => {
  await expect(diagnosisOf(command("process.exit(1)"))).rejects.toThrow("to not deeply equal []");
});

describe.each<[string, (code: string) => Promise<unknown>]>([
  ["runToEnd", run],
  ["the result of a command", (code) => command(code).result()],
  ["a command in the background", (code) => ends(command(code).child)],
  ["a process in the background", (code) => ends(start(code))],
])("with %s", (_what, ignoreEnd) => {
  test("a test may ignore a success", () => ignoreEnd("process.exit(0)"));
  test.fails("a test that ignores a failure fails", () => ignoreEnd("process.exit(3)"));
});

test("a test may expect a failure", async () => {
  expect((await run("process.exit(3)")).code).toBe(3);
  expect(await command("process.exit(3)").result()).toMatchObject({ code: 3 });
  expect(await once(start("process.exit(3)"), "exit")).toEqual([3, null]);
});

function ends(child: { readonly exitCode: number | null }): Promise<void> {
  return until(() => child.exitCode !== null, "the end of the program");
}
