/**
 * Node.js for Windows under Wine. It runs only if `HEARSAY_WINDOWS_NODE` names a `node.exe`, as in `.ci/platforms`.
 */

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, cpSync, openSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { beforeAll, describe, expect, test } from "vitest";
import { createPeer } from "../../src/index.ts";
import { atEnd, closedAtEnd, killedAtEnd, tempFolder } from "../support/cleanup.ts";
import { patienceMs, until } from "../support/patience.ts";
import { freePorts } from "../support/ports.ts";
import { openWire } from "../support/sockets.ts";
import { projectWith } from "./project.ts";

const node = process.env.HEARSAY_WINDOWS_NODE;
const execute = promisify(execFile);

const programs = {
  // It follows orders in files, because Windows has no signals.
  "app.mjs": `
    import fs from "node:fs";
    import { setTimeout as sleep } from "node:timers/promises";
    import { createPeer } from "hearsay";
    import { openQueue } from "hearsay/queue";
    const [name, dataDir, maxPauseMs = 120_000] = process.argv.slice(2);
    const peer = await createPeer({ dataDir, maxPauseMs: Number(maxPauseMs) });
    peer.on("storage", ({ message }) => console.log("storage", message));
    const mail = await openQueue(peer, "mail");
    if (name.includes("worker")) mail.work((job) => console.log("ran", job.text()));
    for (let i = 0; !fs.existsSync(name + ".stop"); i++) {
      while (fs.existsSync(name + ".stall") && !fs.existsSync(name + ".kill"))
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
      if (fs.existsSync(name + ".kill")) process.kill(process.pid, "SIGKILL");
      if (name.includes("api")) await mail.add(name + i, { waitMs: 300_000 }).then(() => console.log("added", name + i));
      await sleep(200);
    }
    await peer.drain();`,
  "secret.mjs": `
    import { createPeer } from "hearsay";
    const peer = await createPeer({ secret: { file: "secret.txt" }, listen: "127.0.0.1" });
    peer.answer("platform", (question) => process.platform + " " + question.text().length);
    console.log(peer.address);`,
  // A second start finds its files open for a moment, as in a virus scanner. The flag is libuv's for exclusive access.
  "files.mjs": `
    import fs from "node:fs";
    import { createPeer } from "hearsay";
    const [value, lock] = process.argv.slice(2);
    fs.mkdirSync("my däta", { recursive: true });
    const hold = (name, forMs) => {
      const file = "my däta\\\\" + name;
      if (lock) setTimeout(fs.closeSync, forMs, fs.openSync(file, lock === "exclusive" ? 0x10000000 : "r"));
      return file;
    };
    hold("identity.epoch", 1_000);
    const peer = await createPeer({ identity: hold("identity", 500) });
    const map = peer.latest("settings", { file: hold("settings", 500) });
    await map.ready();
    console.log(peer.id, map.get("color")?.text());
    map.set("color", value);
    await peer.close();`,
};

describe.skipIf(!node)("under Wine", () => {
  let options: { readonly cwd: string; readonly env: NodeJS.ProcessEnv };
  let started = 0;

  beforeAll(async () => {
    options = {
      cwd: projectWith(programs),
      env: { ...process.env, WINEPREFIX: tempFolder(), WINEDEBUG: "-all", LC_ALL: "C.UTF-8" },
    };
    // It fails if the server of this prefix has ended by itself.
    atEnd(() => execute("wineserver", ["--kill"], options).catch(() => {}));
    // Node.js refuses Wine's default, Windows 7.
    await execute("wine", ["winecfg", "-v", "win10"], options);
  });

  /** The output goes to a file, because Node.js can't use the pipes of Linux under Wine. */
  function start(...args: readonly string[]): { readonly exit: Promise<unknown[]>; printed(): string } {
    const path = join(options.cwd, `output-${started++}`);
    const file = openSync(path, "a");
    const child = killedAtEnd(spawn("wine", [resolve(node!), ...args], { ...options, stdio: ["ignore", file, file] }));
    closeSync(file);
    return { exit: once(child, "exit"), printed: () => readFileSync(path, "utf8") };
  }

  async function outputOf(...args: readonly string[]): Promise<string> {
    const { exit, printed } = start(...args);
    expect(await exit, printed()).toEqual([0, null]);
    return printed();
  }

  /** Saves a page's program that contains a string. @returns its file */
  function programOf(page: string, part: string, port = 0): string {
    const blocks = readFileSync(page, "utf8").matchAll(/^```js\n(.*?)^```$/gms);
    const code = Array.from(blocks, ([, block]) => block!).find((block) => block.includes(part));
    expect(code, `the program with ${part}`).toBeDefined();
    const name = `program-${started}.mjs`;
    writeFileSync(join(options.cwd, name), code!.replace("7946", String(port)));
    return name;
  }

  test("the README's example runs, and so do requests and jobs", async () => {
    writeFileSync(join(options.cwd, "data.env"), "HEARSAY_DATA_DIR=data\n");
    const example = ["--env-file=data.env", programOf("README.md", "new order:")];
    expect(await outputOf(...example)).toContain("created the data directory");
    expect(await outputOf(...example)).toBe("new order: tea\nreceipt: tea costs 3\n");
    expect(await outputOf(programOf("docs/guarantees.md", '"price"'))).toBe("tea\ntea costs 3\nmail sent to ann\n");
  });

  test("an API and a worker call each other on a named pipe", async () => {
    cpSync("test/data-directory/short-path-program.mjs", join(options.cwd, "short-path.mjs"));
    const printed = await outputOf("short-path.mjs", `Z:${tempFolder()}`);
    expect(JSON.parse(printed)).toMatchObject({ paths: ["short", "short"], sizes: { length: 8 } });
  });

  function startApp(name: string, ...args: string[]) {
    const { exit, printed } = start("app.mjs", name, ...args);
    const lines = (what: string) =>
      Array.from(printed().matchAll(new RegExp(`^${what} (.*)\n`, "gm")), ([, rest]) => rest!);
    const order = (what: string) => writeFileSync(join(options.cwd, `${name}.${what}`), "");
    // Wine loads modules slowly.
    const prints = (what: string, more = 5) => {
      const goal = lines(what).length + more;
      return until(
        () => lines(what).length >= goal,
        () => `${name} prints ${what}: ${printed()}`,
        3 * patienceMs,
      );
    };
    return { exit, lines, order, prints };
  }

  test("an API and a worker share a directory under two spellings, and keep its jobs through kills", async () => {
    const api = startApp("api", "café");
    await api.prints("added");
    const worker = startApp("worker", `\\\\?\\Z:${options.cwd.replaceAll("/", "\\")}\\CAFÉ`);
    await worker.prints("ran");
    api.order("kill");
    await api.exit;
    const nextApi = startApp("next-api", "café");
    await nextApi.prints("added");
    worker.order("kill");
    await worker.exit;
    await nextApi.prints("added");
    nextApi.order("stop");
    expect(await nextApi.exit).toEqual([0, null]);
    const nextWorker = startApp("next-worker", "café");
    await nextWorker.prints("ran", 1);
    const all = (what: string) => [api, worker, nextApi, nextWorker].flatMap(({ lines }) => lines(what));
    await expect.poll(() => all("ran")).toEqual(expect.arrayContaining(all("added")));
    expect(all("storage").filter((line) => !line.includes("ends with an incomplete write"))).toEqual([]);
  });

  test.each(["continues", "dies"])("a stalled holder is waited for with a warning, until it %s", async (name) => {
    const holder = startApp(`${name}-api`, name, "5000");
    await holder.prints("added");
    const other = startApp(`${name}-api-worker`, name);
    await other.prints("ran");
    holder.order("stall");
    await expect.poll(() => other.lines("storage").join()).toContain("If that process is stalled, resume or end it");
    if (name === "continues") rmSync(join(options.cwd, `${name}-api.stall`));
    else holder.order("kill");
    await other.prints("added");
    const added = [...holder.lines("added"), ...other.lines("added")];
    await expect.poll(() => other.lines("ran")).toEqual(expect.arrayContaining(added));
  });

  test("the two processes of the page on service discovery reach each other", async () => {
    const [port] = await freePorts(1);
    const listener = start(programOf("docs/operate/network.md", "port: 7946", port));
    // A peer of this process would have another user's secret.
    await expect.poll(async () => (await openWire(port)).end()).toBeDefined();
    expect(await outputOf(programOf("docs/operate/network.md", "127.0.0.1:7946", port))).toBe("alive: 2\n");
    await expect.poll(listener.printed).toBe("forget user:42\n");
  });

  test("a secret in a file as PowerShell writes it connects to a peer on Linux", async () => {
    const { secret } = JSON.parse(await outputOf("node_modules/hearsay/lib/cli/main.js", "secret", "--json"));
    writeFileSync(join(options.cwd, "secret.txt"), `\uFEFF${secret}\r\n`, "utf16le");
    const { printed } = start("secret.mjs");
    await expect.poll(printed).toMatch(/^127\.0\.0\.1:\d+\n$/);
    const contact = { listen: "127.0.0.1", peers: [printed().trim()] };
    const peer = closedAtEnd(await createPeer({ ...contact, secret }));
    expect((await peer.request("platform", "x".repeat(500_000))).text()).toBe("win32 500000");
    await expect(createPeer({ ...contact, secret: "another network's secret" })).rejects.toMatchObject({
      code: "wrong-secret",
    });
  });

  test("identity, epoch and map survive restarts, also while their files are briefly open", async () => {
    const folder = join(options.cwd, "my däta");
    const epoch = () => Number(readFileSync(join(folder, "identity.epoch"), "utf8"));
    const [id] = (await outputOf("files.mjs", "red")).split(" ");
    for (const [before, ...args] of [
      ["red", "green", "shared"],
      ["green", "blue", "exclusive"],
      ["blue", "white"],
    ]) {
      const lastEpoch = epoch();
      expect(await outputOf("files.mjs", ...args)).toBe(`${id} ${before}\n`);
      expect(epoch()).toBeGreaterThan(lastEpoch);
    }
    expect(readdirSync(folder).sort()).toEqual(["identity", "identity.epoch", "settings"]);
  });
});
