/** The port of `hearsay seed` and `hearsay peer` as an argument, through npm, and at a terminal. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { devNull } from "node:os";
import { join, resolve } from "node:path";
import { beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../support/ports.ts";
import { hasScript, until, Workshop } from "./running.ts";

const classicPeer = ["peer", "--dialect", "classic"];
const openWarning = "warning: everybody who can reach port";

let workshop: Workshop;
let seedPort: number;
let peerPort: number;
beforeEach(async () => {
  workshop = new Workshop();
  [seedPort, peerPort] = (await freePorts(2)) as [number, number];
  writeFileSync(join(workshop.folder, "config.txt"), `127.0.0.1:${seedPort}\n`);
});

const logs = () => readdirSync(workshop.folder).filter((name) => name.includes("log"));
const hasLogged = (name: string, text: string) =>
  until(() => logs().includes(name) && workshop.read(name).includes(text), `${name} has ${text}`);

async function takenPort(): Promise<number> {
  const server = createServer().listen(0);
  onTestFinished(() => void server.close());
  await once(server, "listening");
  return (server.address() as AddressInfo).port;
}

/** Starts a program in a process group of its own, so that its children end with the test. */
function start(program: string, words: readonly string[]) {
  const env = { ...process.env, NODE: process.execPath, CLI: resolve("lib/cli/main.js"), NO_COLOR: "1" };
  const child = spawn(program, words, { cwd: workshop.folder, env, detached: true });
  const closed = once(child, "close");
  onTestFinished(() => {
    if (child.exitCode === null) process.kill(-child.pid!, "SIGKILL");
  });
  let printed = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding("utf8").on("data", (text: string) => {
      printed += text.replaceAll("\r", "");
    });
  }
  return {
    printed: () => printed,
    type: (text: string) => child.stdin.write(text),
    shows: (text: string | RegExp) => expect.poll(() => printed).toMatch(text),
    exitCode: async () => (await closed)[0],
  };
}

describe("a port as an argument", () => {
  test("follows the seed list and writes the logs, without a prompt", async () => {
    const seed = await workshop.listening(["seed", `${seedPort}`], "");
    const peer = await workshop.listening([...classicPeer, `${peerPort}`], "");
    await hasLogged("seedlog.txt", `Received Connection -- 127.0.0.1:${peerPort}`);
    await hasLogged(`peerlog_${peerPort}.txt`, `127.0.0.1:${peerPort}`);
    expect(workshop.read("seedlog.txt")).toContain(`[seed ${seedPort}]`);
    for (const one of [seed, peer]) {
      await expect.poll(one.stderr).toContain("because its seed list names only loopback");
      expect(one.stdout()).not.toContain("Enter port");
    }
  });

  test("differs from --port, which keeps a seed on loopback and writes no log", async () => {
    const seed = await workshop.listening(["seed", "--port", `${seedPort}`], "");
    await workshop.listening([...classicPeer, "--port", `${peerPort}`], "");
    await expect.poll(seed.stdout).toContain("Received Connection");
    expect(seed.stderr()).not.toContain(openWarning);
    expect(logs()).toEqual([]);
  });

  test("stands for --port in the native dialect", async () => {
    await workshop.listening(["seed", "--port", `${seedPort}`], "");
    const peer = await workshop.listening(["peer", `${peerPort}`], "");
    expect(peer.stderr()).toContain(`others reach it at 127.0.0.1:${peerPort}`);
    expect(logs()).toEqual([]);
  });

  test("overrides the port of HEARSAY_LISTEN, and keeps its interface", async () => {
    const seed = workshop.run(["seed", `${seedPort}`], "", { HEARSAY_LISTEN: `127.0.0.1:${peerPort}` });
    await expect.poll(seed.stdout).toBe(`Seed is listening on port ${seedPort}\n`);
    expect([logs(), seed.stderr()]).toEqual([["seedlog.txt"], ""]);
  });

  test("leaves the first line of standard input to the chat", async () => {
    await workshop.listening(["seed", "--port", `${seedPort}`], "");
    const listener = await workshop.listening([...classicPeer, "--port", "0", "--messages", "0"], "");
    await expect.poll(listener.stdout).toContain(`127.0.0.1:${listener.port}`);
    workshop.run([...classicPeer, `${peerPort}`, "--chat", "--messages", "0"], "hello\n");
    await expect.poll(listener.stdout).toContain(`:${peerPort}:GOSSIP hello`);
  });

  test("is not quoted if it is a secret", async () => {
    const secret = (await workshop.run(["secret"], "").result()).stdout.trim();
    const { code, stderr } = await workshop.run(["seed", secret], "").result();
    expect([code, stderr]).toEqual([2, expect.stringContaining("is not a port")]);
    expect(stderr).not.toContain(secret.slice(15, 30));
  });
});

describe("through npm", () => {
  beforeEach(() => {
    for (const name of ["package.json", "lib"]) symlinkSync(resolve(name), join(workshop.folder, name));
  });
  const npmRun = (words: string) => start("npm", ["run", "-s", ...words.split(" ")]);

  test.each(["", "--port "])("npm run seed %s5001 and the same for a peer write their logs", async (flag) => {
    const seed = npmRun(`seed ${flag}${seedPort}`);
    await seed.shows(`Seed is listening on port ${seedPort}`);
    const peer = npmRun(`peer ${flag}${peerPort}`);
    await hasLogged("seedlog.txt", `Received Connection -- 127.0.0.1:${peerPort}`);
    await hasLogged(`peerlog_${peerPort}.txt`, `127.0.0.1:${peerPort}`);
    expect(seed.printed() + peer.printed()).not.toMatch(/Enter port/);
  });
});

describe.each([
  ["seed", "seed"],
  ["peer", classicPeer.join(" ")],
])("a wrong port for a %s", (owner, command) => {
  const prompt = `Enter port number for ${owner}: `;
  const atTerminal = (words = "") => start("script", ["-qec", `exec "$NODE" "$CLI" ${command} ${words}`, devNull]);
  const withTerminal = test.runIf(hasScript());

  test("ends the command if it comes from a pipe, although the next line is a port", async () => {
    const taken = `${await takenPort()}`;
    const run = (input: string, ...words: string[]) => workshop.run([...command.split(" "), ...words], input).exit();
    expect(await Promise.all([run("five\n0\n"), run(`${taken}\n0\n`), run("0\n", taken)])).toEqual([2, 3, 3]);
    expect(logs()).toEqual([]);
  });

  withTerminal("is asked for again at a terminal, until one works", async () => {
    const taken = await takenPort();
    const terminal = atTerminal("five");
    await terminal.shows(new RegExp(`^error: "five" is not a port: .*\n${prompt}$`));
    for (const [answer, cause] of [
      ["", '"" is not a port'],
      ["70000", '"70000" is not a port'],
      [`${taken}`, `${taken} is taken`],
    ]) {
      terminal.type(`${answer}\n`);
      await terminal.shows(new RegExp(`error: .*${cause}.*\n${prompt}$`));
    }
    terminal.type(`${seedPort}\n`);
    await terminal.shows(`is listening on port ${seedPort}`);
    expect(logs()).toEqual([owner === "seed" ? "seedlog.txt" : `peerlog_${seedPort}.txt`]);
    terminal.type("\u0003");
    expect(await terminal.exitCode()).toBe(0);
  });

  withTerminal.each([
    ["Ctrl-C", "\u0003", 0],
    ["Ctrl-D", "\u0004", 2],
  ])("is not asked for again after %s", async (_name, key, code) => {
    const terminal = atTerminal("five");
    await terminal.shows(prompt);
    terminal.type(key);
    expect(await terminal.exitCode()).toBe(code);
  });

  withTerminal("is not asked for again if --port has set it", async () => {
    expect(await atTerminal(`--port ${await takenPort()}`).exitCode()).toBe(3);
  });
});
