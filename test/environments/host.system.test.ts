/** Hearsay neither crashes nor hangs its host: at the limits of the system, in sandboxes, and on each runtime. */
import { execFile, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { closeSync, openSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { describe, expect, test } from "vitest";
import { createPeer } from "../../src/index.ts";
import { closedAtEnd, killedAtEnd, tempFolder } from "../support/cleanup.ts";
import { freePorts } from "../support/ports.ts";
import { hasNoMachines } from "./programs.ts";
import { projectWith } from "./project.ts";
import { hasNoOthers, others, type Runtime, within } from "./runtimes.ts";

const credential = randomBytes(24).toString("hex");
const imports = `
  import { once } from "node:events";
  import fs from "node:fs";
  import net from "node:net";
  import { setTimeout as sleep } from "node:timers/promises";
  import { createPeer } from "hearsay";
  import { serveAdmin } from "hearsay/admin";
  import { serveRedis } from "hearsay/redis";
  const secret = "${credential}";
  const listen = { host: "127.0.0.1" };`;

const cwd = projectWith({
  "service.mjs": `${imports}
    const fileOf = (name) => process.argv[2] && process.argv[2] + "/" + name;
    const one = await createPeer({ secret, listen, identity: fileOf("identity") });
    const other = await createPeer({ secret, listen, peers: [one.address] });
    const map = one.latest("map", { file: fileOf("map") });
    await map.ready();
    for (const value of ["a", "b"]) {
      map.set("key", value);
      await map.flush();
    }
    const admin = await serveAdmin(one, { port: 0, token: secret });
    await serveRedis(one, { port: 0, password: secret });
    const { status } = await fetch(admin.url + "metrics", { headers: { authorization: "Bearer " + secret } });
    one.answer("status", () => String(status));
    console.log((await other.request("status")).text());
    await createPeer({ secret: { file: secret } }).catch(console.error);
    await createPeer({ tls: { cert: secret, key: secret, ca: secret } }).catch(console.error);
    await serveRedis(one, { port: 0, password: { file: secret } }).catch(console.error);
    process.exit();`,
  "no-files.mjs": `${imports}
    // Deno otherwise sets up its signal handling about half a second after its start, and panics if it gets no descriptor.
    process.on("SIGHUP", () => process.exit(1));
    const one = await createPeer({ secret });
    const other = await createPeer({ secret, peers: ["localhost:" + one.address.split(":")[1]] });
    one.answer("address", () => one.address);
    const redis = net.connect((await serveRedis(one, { port: 0, insecure: true })).port, "127.0.0.1");
    redis.write("PING\\r\\n");
    await once(redis, "data");
    const files = [];
    const fill = setInterval(() => {
      try { for (;;) files.push(fs.openSync("package.json")); } catch {}
    }, 20);
    // A peer lists the interfaces every five seconds.
    await sleep(6_000);
    redis.write("INFO\\r\\n");
    console.log(String(await once(redis, "data")).includes("used_memory:"), (await other.request("address")).text().split(":")[0]);
    clearInterval(fill);
    for (const file of files) fs.closeSync(file);
    console.log((await createPeer({ secret, peers: [one.address] })).isAlone);
    process.exit();`,
  "few-addresses.mjs": `${imports}
    for (const host of ["127.0.0.1", "localhost", undefined]) {
      console.log(await createPeer({ secret, listen: { host, port: 7000 } }).catch(({ name }) => name));
    }
    console.log(await createPeer({ insecure: true }).catch(({ message }) => message.includes("HEARSAY_SECRET")));
    const peer = await createPeer({ secret, listen: "0.0.0.0:7946", peers: ["localhost:7001", "127.0.0.1:7002", "192.0.2.2:7947"] });
    await createPeer({ secret, listen: "192.0.2.2:7947" });
    await peer.ready({ atLeast: 2 });
    // A peer looks at its route twice per second.
    await sleep(1_200);
    console.log(peer.address);
    process.exit();`,
  "turns.mjs": `${imports}
    let reads = 0;
    const server = net.createServer((socket) => socket.on("data", () => reads++)).listen(0, "127.0.0.1");
    await once(server, "listening");
    const client = net.connect(server.address().port, "127.0.0.1").setNoDelay(true);
    await Promise.all([once(server, "connection"), once(client, "connect")]);
    const work = () => {
      client.write("x");
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 15);
      return "done";
    };
    const peer = await createPeer({ listen });
    peer.answer("work", work);
    await Promise.all(Array.from({ length: 30 }, () => peer.request("work")));
    console.log(reads);
    const calls = [
      () => peer.ask("nobody"),
      () => peer.request("work"),
      () => peer.publish("nobody", "", { allowAlone: true }),
      () => peer.ready({ atLeast: 1 }),
    ];
    for (const call of calls) {
      let hasFired = false;
      setTimeout(() => (hasFired = true), 5);
      const before = reads;
      client.write("x");
      while (reads === before || !hasFired) await call();
    }
    process.exit();`,
  "mock-timers.mjs": `
    import { mock } from "node:test";
    import { createPeer } from "hearsay";
    const peer = (await createPeer()).unref();
    mock.timers.enable();
    peer.answer("price", () => "3");`,
  "sinon.cjs": `
    require(process.argv[2]).install({ toFake: ["setTimeout", "nextTick"] });
    require("hearsay").createPeer();
    setImmediate(() => process.exit());`,
  "fake.test.js": `
    test("uses fake timers", () => {
      jest.useFakeTimers();
      const starting = require("hearsay").createPeer();
      jest.useRealTimers();
      return starting.then((peer) => peer.close());
    });`,
});

function run(program: string, ...args: readonly string[]): Promise<{ stdout: string; stderr: string }> {
  const env = { ...process.env, FORCE_COLOR: undefined, NO_COLOR: "1", DENO_NO_UPDATE_CHECK: "1" };
  return promisify(execFile)(program, args, { cwd, env, timeout: 60_000, killSignal: "SIGKILL" });
}

/** Runs a command in a network namespace. Connections to its second IP come from the first, like those to another machine. */
function runOnMachine(...command: readonly string[]): ReturnType<typeof run> {
  const setup = `
    ip link set lo up; ip link add lan type veth peer name far; ip link set lan up; ip link set far up
    ip addr add 192.0.2.1/24 dev lan; ip addr add 192.0.2.2/24 dev lan
    exec "$@"`;
  return run("unshare", "-n", "sh", "-ec", setup, "sh", ...command);
}

describe.each(Object.entries<Runtime>({ "Node.js": [process.execPath], ...others }))("on %s", (name, runtime) => {
  test.skipIf(hasNoMachines)("a peer keeps its address and its links at the limit of open files", async () => {
    const { stdout } = await runOnMachine("prlimit", "--nofile=200:200", ...runtime, "no-files.mjs");
    expect(stdout).toBe("true 192.0.2.1\nfalse\n");
  });

  test("sockets are read between slow handlers, and during loops of awaited calls", async () => {
    // Each of the 30 handlers writes once, and outlasts a slice.
    expect(Number((await run(...runtime, "turns.mjs")).stdout)).toBeGreaterThan(10);
  });

  test.skipIf(name === "Bun")("a service runs with minimal permissions, and no error shows a credential", async () => {
    const [program] = runtime;
    const data = tempFolder();
    const readable = [`--allow-fs-read=${cwd}/node_modules/hearsay`, `--allow-fs-read=${cwd}/service.mjs`];
    // Node.js forbids fsync under its permission model, so there the service stores nothing.
    const words =
      name === "Deno"
        ? ["run", "--allow-net", `--allow-read=${data}`, `--allow-write=${data}`, "service.mjs", data]
        : ["--permission", "--allow-net", ...readable, "service.mjs"];
    const { stdout, stderr } = await run(program, ...words);
    expect(stdout).toBe("200\n");
    expect(stderr.match(/the runtime denies access|not allowed to read it/g)).toHaveLength(3);
    expect(stderr).not.toContain(credential);
  });

  test.runIf(name.includes("Node.js"))("the fake timers of node:test get a warning", async () => {
    expect((await run(...runtime, "mock-timers.mjs")).stderr).toContain("HearsayWarning: fake timers");
  });
});

test.skipIf(hasNoOthers)(
  "the fake timers of Jest and Sinon get a warning, although they include nextTick",
  async () => {
    expect((await run(process.execPath, "sinon.cjs", within("@sinonjs/fake-timers"))).stderr).toContain(
      "HearsayWarning: fake timers",
    );
    expect((await run(within(".bin/jest"), "--rootDir", cwd)).stderr).toContain("HearsayWarning: fake timers");
  },
);

test.skipIf(hasNoOthers || hasNoMachines)(
  "addresses that Deno denies cause errors and warnings, and no crash",
  async () => {
    const allowed = "--allow-net=0.0.0.0:7946,192.0.2.1,192.0.2.2,localhost";
    const { stdout, stderr } = await runOnMachine(others.Deno![0], "run", allowed, "few-addresses.mjs");
    expect(stdout).toBe("ListenError\nListenError\nListenError\ntrue\n192.0.2.1:7946\n");
    expect(stderr).toContain("--allow-net must cover");
    expect(stderr).toContain('--allow-env="HEARSAY_*"');
  },
);

test.skipIf(hasNoOthers).each([
  { granted: ["--allow-env=HEARSAY_*"], warns: false },
  { granted: [], warns: true },
])("a command runs and stops gracefully if Deno hides other variables: $granted", async ({ granted, warns }) => {
  const flags = ["--no-prompt", "--allow-net", "--allow-read", ...granted];
  const command = ["node_modules/hearsay/lib/cli/main.js", "seed", "--host", "127.0.0.1", "--port", "0", "--json"];
  // With either variable, the library for colors would read no others.
  const env = { ...process.env, FORCE_COLOR: undefined, NO_COLOR: undefined };
  const child = killedAtEnd(spawn(others.Deno![0], ["run", ...flags, ...command], { cwd, env }));
  const [stderr, exit] = [text(child.stderr), once(child, "exit")];
  expect(String(await Promise.race([once(child.stdout, "data"), stderr]))).toContain("listening");
  child.kill("SIGTERM");
  expect(await exit).toEqual([0, null]);
  expect((await stderr).includes('--allow-env="HEARSAY_*"')).toBe(warns);
});

test.skipIf(hasNoOthers)("the doctor skips only misspelled variables if Deno hides the others", async () => {
  const flags = ["--no-prompt", "--allow-net", "--allow-read", "--allow-sys", "--allow-env=HEARSAY_*"];
  const peer = closedAtEnd(await createPeer({ listen: { host: "127.0.0.1" } }));
  const command = ["node_modules/hearsay/lib/cli/main.js", "doctor", "--peer", peer.address];
  const { stdout } = await run(others.Deno![0], "run", ...flags, ...command);
  expect(stdout).toMatch(/^skipped +settings +misspelled variables.*\n0 problems/ms);
});

test.each(["seed", "peer"])(
  "hearsay %s runs while its log is full, and logs again when there is space",
  async (role) => {
    const [port] = await freePorts(1);
    const path = join(cwd, `${role}.log`);
    writeFileSync(path, Buffer.alloc(1_000_000));
    const log = openSync(path, "a");
    const command = [process.execPath, "node_modules/hearsay/lib/cli/main.js", role, "--port", String(port), "--json"];
    if (role === "peer") command.push("--subscribe", "chat");
    const child = killedAtEnd(spawn("prlimit", ["--fsize=1000000", ...command], { cwd, stdio: ["pipe", log, "pipe"] }));
    closeSync(log);
    expect(String(await once(child.stderr!, "data"))).toContain("warning: cannot write to stdout");
    const options = { [`${role}s`]: [`127.0.0.1:${port}`] };
    const first = closedAtEnd(await createPeer(options));
    closedAtEnd(await createPeer(options));
    await first.ready({ atLeast: 2 });
    await first.publish("chat", "x".repeat(100_000));
    truncateSync(path);
    const last = closedAtEnd(await createPeer(options));
    await last.publish("chat", "room again");
    await expect.poll(() => readFileSync(path, "utf8")).toContain(role === "seed" ? last.address : "room again");
    child.kill("SIGTERM");
    expect(await once(child, "exit")).toEqual([0, null]);
  },
);
