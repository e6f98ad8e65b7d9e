/** Peers and seeds that are given no secret, in real processes. */
import { execFile, spawnSync } from "node:child_process";
import { copyFileSync, existsSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { describe, expect, test } from "vitest";
import { openQueue } from "../../src/durable/queue/index.ts";
import { createPeer, createSeed } from "../../src/index.ts";
import { until, Workshop } from "../operate/cli/running.ts";
import { plain, startTestPeer } from "../support/api/loopback.ts";
import { closedAtEnd, tempFolder } from "../support/cleanup.ts";
import { patienceMs } from "../support/patience.ts";
import { freePort, serve } from "../support/ports.ts";

const head = `import * as fs from "node:fs";
  import { createPeer } from "${pathToFileURL(resolve("lib/index.js"))}";
  const joins = (address) => createPeer({ peers: [address] }).then(
    (peer) => peer.ready({ atLeast: 2 }).then(() => "joined"),
    (error) => error.code + ": " + error.message);`;

/** Runs a program, with Node's flags and through a command, and returns what it has printed. */
async function outputOf(code: string, { flags = [], through = [], env = {} } = {}): Promise<string> {
  const source = `${head} ${code}; process.exit();`;
  const [program, ...words] = [...through, process.execPath, ...flags, "--input-type=module", "-e", source];
  const options = { env: { ...process.env, ...env }, timeout: patienceMs };
  return (await promisify(execFile)(program, words, options)).stdout.trim();
}

const join = (address: string) => `console.log(await joins("${address}"))`;

test("a user's processes meet, whatever their homes and temporary folders are", async () => {
  const { address } = await startTestPeer({});
  expect(await outputOf(join(address), { env: { HOME: "/dev/null", TMPDIR: tempFolder() } })).toBe("joined");
});

test("a process that may only read files uses its user's secret", async () => {
  const { address } = await startTestPeer({});
  expect(await outputOf(join(address), { flags: ["--permission", "--allow-net", "--allow-fs-read=*"] })).toBe("joined");
});

describe("a process that may read only the package and the secret's file", () => {
  const readable = [resolve("lib"), resolve("package.json"), `/tmp/hearsay-${process.geteuid()}/secret`];
  const flags = ["--permission", "--allow-net", ...readable.map((path) => `--allow-fs-read=${path}`)];

  test("uses its user's secret", async () => {
    const { address } = await startTestPeer({});
    expect(await outputOf(join(address), { flags })).toBe("joined");
  });

  test.each(["seed", "peer"])("runs hearsay %s, which the user's peers can join", async (command) => {
    await startTestPeer({});
    const port = await freePort();
    const server = new Workshop().run([command, "--port", String(port)], "", { NODE_OPTIONS: flags.join(" ") });
    await until(() => /is listening/.test(server.stdout() + server.stderr()), "it listens", server);
    const peer = await startTestPeer({ [`${command}s`]: [`127.0.0.1:${port}`] });
    expect(peer.neighbors()).toHaveLength(command === "peer" ? 1 : 0);
  });
});

test("a peer without a secret is refused, with the step that admits it", async () => {
  const insecure = await startTestPeer(plain);
  const generated = await startTestPeer({});
  const refusal = { code: "wrong-secret", message: expect.stringContaining("give both the same HEARSAY_SECRET") };
  await expect(createPeer({ peers: [insecure.address] })).rejects.toMatchObject(refusal);
  const options = { ...plain, peers: [generated.address] };
  await expect(createPeer(options)).rejects.toMatchObject(refusal);
});

test("a copy of the user's secret admits a peer beside those that were given none", async () => {
  const { address } = await startTestPeer({});
  const file = `${tempFolder()}/secret.txt`;
  copyFileSync(`/tmp/hearsay-${process.geteuid()}/secret`, file);
  const peer = await startTestPeer({ secret: { file }, listen: { host: "127.0.0.1" }, peers: [address] });
  await expect.poll(() => peer.neighbors()).toMatchObject([{ address }]);
});

test("a peer whose only contact is a web server fails to start, and names the address", async () => {
  const address = `127.0.0.1:${await serve(createServer())}`;
  await expect(createPeer({ peers: [address] })).rejects.toThrow(new RegExp(`^${address} .* not a Hearsay peer`));
});

describe("a data directory that names a seed on loopback", () => {
  test("keeps its jobs and its secret through a deploy that removes the seed", async () => {
    const dataDir = tempFolder();
    const seed = closedAtEnd(await createSeed());
    const old = await startTestPeer({ dataDir, seeds: [seed.address] });
    await (await openQueue(old, "mail", { copies: 1 })).add("reset-code");
    const next = await startTestPeer({ dataDir });
    await old.drain();
    expect(await (await openQueue(next, "mail")).counts()).toMatchObject({ waiting: 1 });
    const stranger = { ...plain, peers: [next.address] };
    await expect(createPeer(stranger)).rejects.toMatchObject({ code: "wrong-secret" });
  });

  test("is reached by commands that name only the directory", async () => {
    const dataDir = tempFolder();
    const seed = closedAtEnd(await createSeed());
    const peer = await startTestPeer({ dataDir, seeds: [seed.address] });
    await (await openQueue(peer, "mail", { copies: 1 })).add("reset-code");
    const run = async (...words: string[]) =>
      (await new Workshop().run([...words, "--data-dir", dataDir]).result()).stdout;
    expect(await run("peers")).toContain(peer.address);
    expect(await run("queue", "status", "mail")).toMatch(/waiting\s+1/);
  });
});

test("beside an insecure process of a directory, a command works, but no process stays without a secret", async () => {
  const dataDir = tempFolder();
  const { address } = await startTestPeer({ dataDir, ...plain });
  expect((await new Workshop().run(["peers", "--data-dir", dataDir]).result()).stdout).toContain(address);
  await (await startTestPeer({ dataDir, observer: true })).ready({ atLeast: 1 });
  await expect(createPeer({ dataDir })).rejects.toMatchObject({
    code: "wrong-secret",
    message: expect.stringContaining("stop the processes that have none"),
  });
});

describe.skipIf(spawnSync("unshare", ["--mount", "true"]).status !== 0)("on a machine with other users", () => {
  /** The program gets an empty /tmp, after its modules have loaded from wherever the repository is. */
  const through = ["unshare", "--mount"];
  const shell = (line: string) => `(await import("node:child_process")).execSync(${JSON.stringify(line)});`;
  const ownTmp = shell("mount -t tmpfs none /tmp");
  const loaded = "await (await createPeer()).close();";

  test("another user can't join", async () => {
    const { address } = await startTestPeer({});
    const printed = await outputOf(`${loaded} ${ownTmp} process.setuid(65534); ${join(address)}`, { through });
    expect(printed).toMatch(/^wrong-secret: .* generated for this user: give both the same HEARSAY_SECRET$/);
  });

  test("a process that drops its privileges does not give its secret to its new user", async () => {
    // The second peer's check comes after that of the first, so the file that it writes back shows that both have run.
    const code = `${loaded} ${ownTmp} await createPeer(); const roots = fs.readFileSync("/tmp/hearsay-0/secret", "utf8");
      await new Promise((next) => setTimeout(next, 1_000));
      process.setuid(65534); await createPeer(); const file = "/tmp/hearsay-65534/secret"; fs.rmSync(file);
      while (!fs.existsSync(file)) await new Promise((next) => setTimeout(next, 100));
      console.log(fs.readFileSync(file, "utf8") === roots ? "leaked" : "kept")`;
    expect(await outputOf(code, { through })).toBe("kept");
  });

  test("a seed with a typed port writes its deleted secret back", async () => {
    const inside = [...through, "sh", "-c", 'mount -t tmpfs none /tmp/hearsay-0 -o mode=700 && exec "$@"', "sh"];
    await startTestPeer({}); // creates the folder that the seed's namespace covers
    const seed = new Workshop().run(["seed", String(await freePort()), "--host", "127.0.0.1"], "", {}, inside);
    await until(() => seed.stdout().includes("is listening"), "the seed listens", seed);
    const file = `/proc/${seed.child.pid}/root/tmp/hearsay-0/secret`;
    const secret = readFileSync(file, "utf8");
    rmSync(file);
    await until(() => existsSync(file), "the file is back", seed);
    expect(readFileSync(file, "utf8")).toBe(secret);
  });

  test("a seed with a typed port changes to the secret that another process has generated", async () => {
    const inside = [...through, "sh", "-c", 'mount -t tmpfs none /tmp/hearsay-0 -o mode=700 && exec "$@"', "sh"];
    await startTestPeer({}); // creates the folder that the seed's namespace covers
    const port = await freePort();
    const seed = new Workshop().run(["seed", String(port)], "", {}, inside);
    await until(() => seed.stdout().includes("is listening"), "the seed listens", seed);
    const joins = () =>
      startTestPeer({ seeds: [`127.0.0.1:${port}`] }).then(
        () => "joined",
        ({ code }) => code,
      );
    expect(await joins()).toBe("wrong-secret");
    copyFileSync("/tmp/hearsay-0/secret", `/proc/${seed.child.pid}/root/tmp/hearsay-0/secret`);
    await expect.poll(joins, { interval: 1_000 }).toBe("joined");
  });

  test.each([
    ["/tmp is read-only", "mount -o remount,ro /tmp", "EROFS"],
    ["another user has taken the folder", "install -d -m 700 -o 65534 /tmp/hearsay-0", "not a private folder"],
  ])("if %s, a process's own peers meet, and the refusal of others says why", async (_case, line, cause) => {
    const { address } = await startTestPeer({});
    const own = "console.log(await joins((await createPeer()).address));";
    const printed = await outputOf(`${loaded} ${ownTmp} ${shell(line)} ${own} ${join(address)}`, { through });
    expect(printed).toMatch(
      new RegExp(`^joined\nwrong-secret: .* this process alone, because .*${cause}.*HEARSAY_SECRET$`),
    );
  });

  test.each([
    ["has deleted", "", `!fs.existsSync(file)`],
    [
      "has deleted, and a later process has replaced",
      "await createPeer();",
      `(await joins(first.address)) !== "joined"`,
    ],
  ])("peers still meet after a cleaner %s the file", async (_case, later, isWaiting) => {
    const code = `${loaded} ${ownTmp} const file = "/tmp/hearsay-0/secret"; const first = await createPeer();
      fs.rmSync("/tmp/hearsay-0", { recursive: true }); ${later}
      while (${isWaiting}) await new Promise((next) => setTimeout(next, 500));
      console.log(await joins(first.address))`;
    expect(await outputOf(code, { through })).toBe("joined");
  });
});
