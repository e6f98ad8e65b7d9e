/** `npm run classic`, as it runs in a clone. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { devNull } from "node:os";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { tempFolder } from "../../support/cleanup.ts";
import { freePorts, serve } from "../../support/ports.ts";
import { hasScript, until } from "./running.ts";

function clone(): string {
  const folder = tempFolder();
  for (const name of ["package.json", "lib"]) symlinkSync(resolve(name), join(folder, name));
  return folder;
}

function start(cwd: string, program: string, ...args: string[]) {
  const child = spawn(program, args, { cwd, detached: true, env: { ...process.env, TERM: "xterm", NO_COLOR: "1" } });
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

function classicCommand(): string[] {
  return JSON.parse(readFileSync("package.json", "utf8")).scripts.classic.split(" ").slice(1);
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
    const [link] = /http:\S+\/token\/\w+\//.exec(printed())!;
    expect((await fetch(`${link}api/v1/self`)).status).toBe(200);
    expect(printed()).toContain("logs/seedlog_<port>.txt and logs/peerlog_<port>.txt");
    await shows(/p\d gossips [\d.]+:127\.0\.0\.1:\d+:GOSSIP1.*hop 2 .*dropped by Message List: p\d→p\d/s);
    child.stdin.write("ffk");
    await shows(/p2 was killed.*→p2 +Liveness Request:\S+ +miss 3 of 3.*Dead Node:.*s\d removed p2 from its list/s);
    child.stdin.write(" ");
    await shows(/following p2 · paused/);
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
    expect(printed()).toMatch(/^seeds use free ports: config.txt: 127.0.0.1:\d+ is taken$/m);
    const gossip = printed().match(/\S+:GOSSIP1$/gm)!;
    expect([gossip.length, new Set(gossip).size]).toEqual([5, 5]);
  }
});

test("it runs the seeds of config.txt, so that a waiting peer joins it, and writes the overlay", async () => {
  const folder = clone();
  const [port, ...seeds] = await freePorts(3);
  writeFileSync(join(folder, "config.txt"), `127.0.0.1:${seeds[0]}\r\nlocalhost:${seeds[1]}\r\n`);
  const own = [
    "--dialect",
    "classic",
    "--host",
    "127.0.0.1",
    "--port",
    String(port),
    "--seed",
    `127.0.0.1:${seeds[0]}`,
  ];
  const peer = start(folder, process.execPath, "lib/cli/main.js", "peer", ...own);
  await peer.shows(/waiting for a seed/);
  const run = start(
    folder,
    process.execPath,
    ...classicCommand(),
    "--every",
    "1s",
    "--messages",
    "100",
    "--overlay",
    "o.json",
  );
  await peer.shows(/Linked -- .*First from/s);
  await run.shows(new RegExp(`127.0.0.1:${port} gossips \\S+:${port}:GOSSIP`));
  await run.shows(/all 5 peers are linked/);
  run.child.kill("SIGINT");
  expect(await run.closed, run.printed()).toEqual([0, null]);
  const overlay = JSON.parse(readFileSync(join(folder, "o.json"), "utf8"));
  expect(overlay.seeds).toMatchObject(seeds.map((one) => ({ address: `127.0.0.1:${one}` })));
  expect(overlay.seeds[0].list).toEqual(expect.arrayContaining(["p1", `127.0.0.1:${port}`]));
  expect(new Set(overlay.links.flat())).toEqual(new Set(["p1", "p2", "p3", "p4", "p5", `127.0.0.1:${port}`]));
});

test("Git ignores its logs", () => {
  const folder = tempFolder();
  writeFileSync(join(folder, ".gitignore"), readFileSync(".gitignore"));
  spawnSync("git", ["init"], { cwd: folder });
  expect(spawnSync("git", ["check-ignore", "logs/peerlog_1.txt.1"], { cwd: folder }).status).toBe(0);
});
