/** `npm run classic`, as it runs in a clone. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { devNull } from "node:os";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { tempFolder } from "../support/cleanup.js";
import { serve } from "../support/ports.js";
import { hasScript, until } from "./running.js";

function clone(): string {
  const folder = tempFolder();
  for (const name of ["package.json", "lib"]) symlinkSync(resolve(name), join(folder, name));
  return folder;
}

function start(cwd: string, program: string, ...args: string[]) {
  const child = spawn(program, args, { cwd, detached: true, env: { ...process.env, TERM: "xterm" } });
  // Kills the whole process group: npm, its shell, and the program.
  onTestFinished(() => void (child.exitCode === null && process.kill(-child.pid!, "SIGKILL")));
  let printed = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding("utf8").on("data", (text: string) => {
      printed += text;
    });
  }
  const shows = (pattern: RegExp) => until(() => pattern.test(printed), `${pattern} is printed`);
  return { child, closed: once(child, "close"), shows, printed: () => printed };
}

function logsIn(folder: string, prefix: string): string[] {
  const names = readdirSync(join(folder, "logs")).filter((name) => name.startsWith(prefix));
  return names.map((name) => readFileSync(join(folder, "logs", name), "utf8"));
}

test.runIf(hasScript())(
  "on a terminal, k kills a peer, which is reported and removed in the view and the logs",
  async () => {
    const folder = clone();
    const { child, closed, shows, printed } = start(
      folder,
      "script",
      "-qec",
      "stty rows 24 cols 80; npm run classic",
      devNull,
    );
    await shows(/all are linked/);
    expect(printed()).toContain("logs/seedlog_<port>.txt and logs/peerlog_<port>.txt");
    child.stdin.write("k");
    await shows(/(p\d) was killed.*p\d reports \1 dead.*s\d removed \1 from its list/s);
    child.stdin.write("q");
    await closed;
    expect(printed()).toMatch(/5 peers \(1 killed\) · \d+ messages/);
    expect([logsIn(folder, "seedlog_").length, logsIn(folder, "peerlog_").length]).toEqual([3, 5]);
    expect(logsIn(folder, "seedlog_").join("")).toMatch(/^Dead Node:(127\.0\.0\.1:\d+):.*^Removed -- \1 /ms);
    expect(logsIn(folder, "peerlog_").join("")).toMatch(/:GOSSIP1\n.*^Dead Node:/ms);
  },
);

test("without a terminal, it prints the events, even beside another run and with the port of config.txt taken", async () => {
  const folder = clone();
  writeFileSync(join(folder, "config.txt"), `127.0.0.1:${await serve(createServer())}\n`);
  const runs = [0, 1].map(() => start(folder, "npm", "run", "-s", "classic", "--", "--for", "2s", "--messages", "1"));
  for (const { closed, printed } of runs) {
    expect(await closed, printed()).toEqual([0, null]);
    expect(printed()).toMatch(/^starting 3 seeds and 5 peers.*\nlogs: logs.seedlog_.*\np5 joined\n.* 0 missing\n$/s);
    expect(printed()).not.toContain("\u001b");
  }
});

test("Git ignores its logs", () => {
  const folder = tempFolder();
  writeFileSync(join(folder, ".gitignore"), readFileSync(".gitignore"));
  spawnSync("git", ["init"], { cwd: folder });
  expect(spawnSync("git", ["check-ignore", "logs/peerlog_1.txt.1"], { cwd: folder }).status).toBe(0);
});
