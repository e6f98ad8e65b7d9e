import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { existsSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { afterEach, expect, test } from "vitest";
import { tempFolder } from "../../support/cleanup.ts";
import { freePorts } from "../../support/ports.ts";
import { until } from "./running.ts";

const folder = tempFolder();
const running: ChildProcess[] = [];
afterEach(() => {
  // Kills the whole process group: npm, its shell, and the program.
  for (const { pid, exitCode } of running) if (exitCode === null) process.kill(-pid!, "SIGKILL");
});

/** Runs a line of the README, and types the port at its prompt. The program must warn once that anyone can reach it. */
async function run(line: string, port: number): Promise<void> {
  const child = spawn("sh", ["-c", line], { cwd: folder, detached: true, stdio: "pipe" });
  running.push(child);
  let printed = "";
  let complaints = "";
  child.stdout.on("data", (piece) => {
    printed += String(piece);
  });
  child.stderr.on("data", (piece) => {
    complaints += String(piece);
  });
  await until(() => /Enter port number for (seed|peer): $/.test(printed), `${line} asks for its port`);
  child.stdin.write(`${port}\n`);
  await until(() => printed.includes(`is listening on port ${port}`), `${line} listens on ${port}`);
  const note = "Only this machine can reach it, because its seed list names only loopback";
  await until(() => complaints.includes(note), `${line} says that it stays on loopback`);
  expect(complaints).not.toContain("everybody who can reach");
}

test("the README's commands start a classic network in a clone, with only their ports changed", async () => {
  const [block] = /(?<=## Classic seeds and peers\n[^#]*```sh\n)[^`]*/.exec(readFileSync("README.md", "utf8"))!;
  const config = readFileSync("config.txt", "utf8");
  const shownPort = /(?<!\d)[56]\d{3}(?!\d)/g;
  const shown = [...new Set(`${config}${block}`.match(shownPort))];
  expect(shown).toEqual(["5001", "5002", "5003", "6001", "6002"]);
  // The README's ports may be taken on this machine.
  const ports = await freePorts(shown.length);
  const withPorts = (text: string) => text.replace(shownPort, (port) => String(ports[shown.indexOf(port)]));
  writeFileSync(join(folder, "config.txt"), withPorts(config));
  for (const name of ["package.json", "lib"]) symlinkSync(resolve(name), join(folder, name));

  const [install, seed, ...rest] = withPorts(block).trim().split("\n") as [string, string, ...string[]];
  expect([install, rest.length]).toEqual(["npm ci", 3]);
  const typed = (line: string) => [...line.matchAll(/\b\d{5}\b/g)].map(([port]) => Number(port));
  expect(typed(seed)).toHaveLength(3);
  await Promise.all(typed(seed).map((port) => run(seed, port)));
  for (const peer of rest.slice(0, 2)) await run(peer, typed(peer)[0]!);

  const [one, other] = ports.slice(3);
  const heard = join(folder, `peerlog_${one}.txt`);
  const gossip = `:127.0.0.1:${other}:GOSSIP1\n`;
  await until(() => existsSync(heard) && readFileSync(heard, "utf8").includes(gossip), "gossip begins");
  const asking = () => readFileSync(join(folder, `peerlog_${other}.txt`), "utf8");
  await until(() => asking().includes("Alive -- "), "a neighbor is tested");
  expect(asking()).toMatch(
    /^Liveness Request:([\d.]+):127\.0\.0\.1$[\s\S]*^Liveness Reply:\1:127\.0\.0\.1:127\.0\.0\.1$/m,
  );
  const logged = execFileSync("sh", ["-c", rest[2]!], { cwd: folder, encoding: "utf8" });
  for (const line of [`Received Connection -- 127.0.0.1:${one} [seed `, `\n127.0.0.1:${one}\n`, gossip]) {
    expect(logged).toContain(line);
  }
});
