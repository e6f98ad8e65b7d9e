import { type ChildProcess, spawn } from "node:child_process";
import { expect, onTestFinished, test } from "vitest";
import { allKilled, ended, nextMessage, order } from "../../bench/children.ts";

/** Runs code in a process that has a channel to this one. */
function start(code: string): ChildProcess {
  const child = spawn(process.execPath, ["-e", code], { stdio: ["ignore", "ignore", "inherit", "ipc"] });
  onTestFinished(() => allKilled([child], "SIGKILL"));
  return child;
}

test("a command to a child process resolves with the reply, and the process exits by itself once its channel closes", async () => {
  const child = start("process.on('message', ({ n }) => process.send(n + 1))");
  expect(await order(child, { n: 1 })).toBe(2);
  await ended(child, 60_000);
  expect(child.exitCode).toBe(0);
});

test("a command rejects with the name and exit code of a process that exits before it replies", async () => {
  const child = start("process.on('message', () => process.exit(3))");
  await expect(order(child, {}, "the worker")).rejects.toThrow("the worker has ended with 3");
  await expect(order(child, {}, "the worker")).rejects.toThrow("the worker has ended with 3");
});

test("a process that outlives its closed channel is killed after the timeout", async () => {
  const child = start("setInterval(() => {}, 1000); process.send('ready')");
  await nextMessage(child);
  await ended(child, 10);
  expect(child.signalCode).toBe("SIGKILL");
});
