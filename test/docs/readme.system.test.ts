/** Installs the package in a new project as the quick start says, and runs the introductory programs there. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { tempFolder } from "../support/cleanup.ts";
import { patienceMs } from "../support/patience.ts";
import { freePorts } from "../support/ports.ts";

const run = promisify(execFile);
const readme = readFileSync("README.md", "utf8");
const { scripts, ...manifest } = JSON.parse(readFileSync("package.json", "utf8")) as {
  scripts: Record<string, string>;
};

function blocksOf(page: string, language: string): string[] {
  return [...page.matchAll(/^```(\w+)\n([\s\S]*?)^```$/gm)].flatMap(([, kind, code]) =>
    kind === language ? code! : [],
  );
}

/** The variables that shell commands set for a user with this home. */
function variablesOf(commands: string, home: string): Record<string, string> {
  const pairs = [...commands.matchAll(/(\w+)="?([^\s"]+)/g)];
  return { HOME: home, ...Object.fromEntries(pairs.map(([, name, value]) => [name, value!.replace(/^~/, home)])) };
}

const gettingStarted = readFileSync("docs/start.md", "utf8");
const [glance] = blocksOf(readme, "js");
const [shop] = blocksOf(gettingStarted, "js");
const firstStart = blocksOf(gettingStarted, "sh").find((block) => block.includes("curl"))!;
const [listen, tell] = blocksOf(readFileSync("docs/operate/network.md", "utf8"), "js");
const [calls] = blocksOf(readFileSync("docs/guarantees.md", "utf8"), "js");

describe("in the project that the quick start's commands create", () => {
  let folder: string;
  let cwd: string;

  beforeAll(async () => {
    folder = tempFolder();
    cwd = join(folder, "demo");
    // This stands in for a clone after `npm ci`. It has no scripts, so that packing does not build it again.
    const clone = join(folder, "clone");
    cpSync("lib", join(clone, "lib"), { recursive: true });
    writeFileSync(join(clone, "package.json"), JSON.stringify(manifest));
    const lines = blocksOf(gettingStarted, "sh")
      .find((block) => block.includes("npm pack"))!
      .replace(/^npm ci && /, "");
    const env = { ...process.env, npm_config_prefer_offline: "true", npm_config_audit: "false" };
    await run("sh", ["-ec", lines], { cwd: clone, env });
  });

  /** Saves the programs, with a free port in place of the reader's. */
  async function savePrograms(): Promise<number> {
    const port = (await freePorts(1))[0]!;
    for (const [name, program] of Object.entries({ shop, listen, tell, calls })) {
      writeFileSync(join(cwd, `${name}.mjs`), program!.replace("7946", String(port)));
    }
    return port;
  }

  function start(name: string, variables: NodeJS.ProcessEnv = {}, workingDirectory = cwd) {
    const env = { ...process.env, ...variables };
    const child = spawn(process.execPath, [join(cwd, name)], { cwd: workingDirectory, env });
    onTestFinished(() => void child.kill("SIGKILL"));
    let printed = "";
    let complaints = "";
    child.stdout.on("data", (piece) => {
      printed += String(piece);
    });
    child.stderr.on("data", (piece) => {
      complaints += String(piece);
    });
    return { child, printed: () => printed, complaints: () => complaints };
  }

  async function outputOf(name: string): Promise<string> {
    return (await run(process.execPath, [name], { cwd, timeout: patienceMs })).stdout;
  }

  test("the first example and the example with requests and jobs each run on their own", async () => {
    await savePrograms();
    writeFileSync(join(cwd, "app.js"), glance!);
    const command = blocksOf(readme, "sh").find((block) => block.endsWith("node app.js\n"))!;
    expect(
      await run("sh", ["-ec", command], { cwd, env: { ...process.env, HOME: folder }, timeout: patienceMs }),
    ).toEqual({
      stdout: "new order: tea\nreceipt: tea costs 3\n",
      stderr: "",
    });
    expect(await outputOf("calls.mjs")).toBe("tea\ntea costs 3\nmail sent to ann\n");
  });

  async function openShop(variables: NodeJS.ProcessEnv, workingDirectory = cwd) {
    const { child, printed, complaints } = start("shop.mjs", variables, workingDirectory);
    await expect.poll(printed).toContain("open on port");
    return {
      child,
      printed,
      complaints,
      async order(item: string): Promise<string> {
        return (await fetch(`http://127.0.0.1:${variables.PORT}/${item}`, { method: "POST" })).text();
      },
      async stop(): Promise<void> {
        child.kill("SIGTERM");
        expect(await once(child, "close")).toEqual([0, null]);
      },
    };
  }

  test("the quick start's shop runs as one process, and prints what the page says", async () => {
    const port = String(await savePrograms());
    const { order, printed, complaints, stop } = await openShop({ ...variablesOf(firstStart, folder), PORT: port });
    expect(await order("tea")).toBe("tea for 3\n");
    await expect.poll(printed).toBe(blocksOf(gettingStarted, "text")[0]!.replace("3000", port));
    await stop();
    expect(complaints()).toBe("");
  });

  test("three shops take orders during a rolling restart, and send each receipt once", async () => {
    await savePrograms();
    const shown = ["3000", "3001", "3002"];
    const ports = await freePorts(shown.length);
    const own = blocksOf(gettingStarted, "sh")
      .find((block) => block.includes("PORT=3002"))!
      .replace(/\d{4}/g, (port) => String(ports[shown.indexOf(port)]))
      .trim()
      .split("\n")
      // The reader's shell names no network, so the shops take the directory's.
      .map((line): NodeJS.ProcessEnv => ({ HEARSAY_NETWORK: undefined, ...variablesOf(line, folder) }));
    const shops = await Promise.all(own.map((variables) => openShop(variables)));
    await shops[0]!.order("tea");
    for (const { printed } of shops) await expect.poll(printed).toContain("ordered: tea for 3\n");

    for (const [index, variables] of own.entries()) {
      await shops[index]!.stop();
      expect(await shops[index + 1]!.order(`cake${index}`)).toBe(`cake${index} for 5\n`);
      shops.push(await openShop(variables));
    }
    const receipts = () => shops.flatMap(({ printed }) => printed().match(/(?<=^receipt: )\w+/gm) ?? []).sort();
    await expect.poll(receipts).toEqual(["cake0", "cake1", "cake2", "tea"]);
  });

  test("the shop grows to three machines, which take orders after the first one is killed", async () => {
    await savePrograms();
    const [shopPorts, peerPorts] = [await freePorts(3), await freePorts(3)];
    const machines = shopPorts.map(() => tempFolder());
    const alone = await openShop({ ...variablesOf(firstStart, machines[0]!), PORT: String(shopPorts[0]) }, machines[0]);
    await alone.order("tea");
    await alone.stop();

    const [generate, launch] = blocksOf(gettingStarted, "sh").slice(-2);
    await run("sh", ["-ec", generate!], { cwd, env: { ...process.env, HOME: folder }, timeout: patienceMs });
    const shops = await Promise.all(
      machines.map((machine, index) => {
        cpSync(join(folder, "secret.txt"), join(machine, "secret.txt"));
        const lines = launch!
          .replace(/10\.0\.0\.(\d):7946/g, (_, host) => `127.0.0.1:${peerPorts[host - 1]}`)
          .replace("7946-7955", `127.0.0.1:${peerPorts[index]}`);
        return openShop({ ...variablesOf(lines, machine), PORT: String(shopPorts[index]) }, machine);
      }),
    );
    const receipts = () => [alone, ...shops].flatMap(({ printed }) => printed().match(/(?<=^receipt: )\w+/gm) ?? []);
    await expect.poll(receipts).toContain("tea");
    expect(await shops[0]!.order("cake")).toBe("cake for 5\n");
    for (const { printed } of shops) await expect.poll(printed).toContain("ordered: cake for 5\n");

    shops[0]!.child.kill("SIGKILL");
    await once(shops[0]!.child, "close");
    // A request fails if it is sent to the killed shop before the others have noticed.
    await expect.poll(() => shops[1]!.order("pie")).toBe("pie for 5\n");
    await expect.poll(receipts).toEqual(expect.arrayContaining(["cake", "pie"]));
  });

  test("the quick start's command for help prints the CLI's own, not that of npx", async () => {
    const [, command] = /`(npx [^`]+)` lists the commands/.exec(gettingStarted)!;
    const { stdout } = await run("sh", ["-ec", command!], { cwd, timeout: patienceMs });
    expect(stdout).toContain("Usage: hearsay");
  });

  test("two programs receive each other's messages", async () => {
    const port = await savePrograms();
    const { printed } = start("listen.mjs");
    await expect.poll(() => isListening(port)).toBe(true);
    expect(await outputOf("tell.mjs")).toBe("alive: 2\n");
    await expect.poll(printed).toBe("forget user:42\n");
  });
});

function isListening(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1", () => resolve(true));
    socket.on("error", () => resolve(false)).on("connect", () => socket.destroy());
  });
}
