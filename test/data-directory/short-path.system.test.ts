/** The short path on real sockets. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { openQueue } from "../../src/durable/queue/index.ts";
import { createPeer } from "../../src/index.ts";
import { groupMax } from "../../src/peer/api/scheduling/handler-queue.ts";
import { sliceMs } from "../../src/peer/api/scheduling/handler-slices.ts";
import { encodeFrame, noBytes } from "../../src/peer/api/short-path/frames.ts";
import { canReadToEnd } from "../../src/peer/net/connections/read-to-end.ts";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import { socketNameOf } from "../../src/peer/storage/data-directory/sockets.ts";
import { hooksOf } from "../durable/queue/support/world.ts";
import { projectWith } from "../environments/project.ts";
import { others } from "../environments/runtimes.ts";
import { closedAtEnd, tempFolder } from "../support/cleanup.ts";
import { until } from "../support/patience.ts";

const topic = "\u0001hearsay/test";
const ask = async (from, to, timeoutMs = 60_000) =>
  (await hooksOf(from).ask(to.id, topic, noBytes, timeoutMs))?.toString();

/** A holder and another peer, with an open channel. */
async function pair(optionsOf: (name: string) => object = () => ({})) {
  const dataDir = tempFolder();
  const start = async (name) => closedAtEnd(await createPeer({ dataDir, maxPauseMs: 120_000, ...optionsOf(name) }));
  const holder = await start("holder");
  await (await openQueue(holder, "mail")).add("a");
  const other = await start("other");
  const paths: string[] = [];
  for (const peer of [holder, other]) {
    peer.on("storage", () => {});
    hooksOf(peer).answer(topic, (call) => {
      paths.push("epoch" in call ? "peer" : "short");
      return Buffer.from(paths.at(-1)!);
    });
  }
  await until(async () => (await ask(other, holder)) === "short", "the short path");
  return { dataDir, holder, other, paths };
}

test.each(Object.entries({ "this Node.js": [process.execPath], ...others }))(
  "on %s, an API and a worker use it, with jobs on both sides of its frame limit",
  async (_name, [program, ...args]) => {
    const cwd = projectWith({ "main.mjs": readFileSync(join(import.meta.dirname, "short-path-program.mjs"), "utf8") });
    const { stdout, stderr } = await promisify(execFile)(program!, [...args, "main.mjs", tempFolder()], { cwd });
    expect([JSON.parse(stdout), stderr]).toEqual([
      { paths: ["short", "short"], sizes: [1, 60_000, 70_000, 900_000].flatMap((size) => [size, size]) },
      "",
    ]);
  },
);

test.runIf(canReadToEnd).each([
  ["api", "close"],
  ["api", "exit"],
  ["worker", "close"],
])("a blocked API learns of a worker's last job, with the %s as holder and %s as its end", async (...args) => {
  const cwd = projectWith({ "main.mjs": readFileSync(join(import.meta.dirname, "last-calls-program.mjs"), "utf8") });
  const { stdout } = await promisify(execFile)(process.execPath, ["main.mjs", tempFolder(), ...args], { cwd });
  expect(JSON.parse(stdout)).toEqual({ completed: 1, waiting: 0 });
});

test("answers that start long handlers let the event loop turn", async () => {
  const { holder, other } = await pair();
  let [inTurn, inTurnMax] = [0, 0];
  let nextTurn = setImmediate(function turn() {
    inTurn = 0;
    nextTurn = setImmediate(turn);
  });
  onTestFinished(() => clearImmediate(nextTurn));
  const calls = Array.from({ length: 3 * groupMax }, async () => {
    const path = await ask(other, holder);
    inTurnMax = Math.max(inTurnMax, ++inTurn);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, sliceMs);
    return path;
  });
  expect(new Set(await Promise.all(calls))).toEqual(new Set(["short"]));
  expect(inTurnMax).toBeLessThanOrEqual(groupMax);
});

test("a program that can open the holder's socket, but is no member, gets no call through", async () => {
  const { dataDir, holder, other, paths } = await pair();
  paths.length = 0;
  const frame = (kind, text) => encodeFrame({ kind, call: 1, text, payload: noBytes })!;
  const socket = connect(join(dataDir, "processes", socketNameOf(hooksOf(holder).dataDirectory!.self)));
  let received = "";
  socket.on("data", (bytes) => (received += bytes)).on("error", () => {});
  socket.write(Buffer.concat([frame("hello", other.id), frame("request", topic)]));
  await once(socket, "close");
  expect([received, paths]).toEqual(["\n", []]);
  expect(await ask(other, holder)).toBe("short");
});

test("a process whose secret is revoked loses the short path with its connections, before it is declared dead", async () => {
  const [folder, old] = [tempFolder(), createSecret()];
  const write = (name, secret) => writeFileSync(join(folder, name), `${secret}\n`, { mode: 0o600 });
  for (const name of ["holder", "other"]) write(name, old);
  const { holder, other, paths } = await pair((name) => ({
    secret: { file: join(folder, name) },
    listen: "127.0.0.1",
  }));
  write("holder", createSecret());
  await until(
    async () => (await ask(other, holder, 1_000)) === undefined && holder.neighbors().length === 0,
    "the refusal",
  );
  paths.length = 0;
  expect([await ask(other, holder, 1_000), await ask(holder, other, 1_000), paths]).toEqual([undefined, undefined, []]);
});

test("a channel outlasts its socket file, and a later process uses the restored one", async () => {
  const { dataDir, holder, other } = await pair();
  const directory = hooksOf(holder).dataDirectory!;
  for (const file of readdirSync(join(dataDir, "processes")))
    if (file === socketNameOf(directory.self)) rmSync(join(dataDir, "processes", file));
  expect(await ask(other, holder)).toBe("short");
  await until(() => directory.restores > 0, "the new socket");
  expect(await ask(holder, other)).toBe("short");
  const later = closedAtEnd(await createPeer({ dataDir }));
  await until(async () => (await ask(later, holder)) === "short", "the short path of the later process");
});
