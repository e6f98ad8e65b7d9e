/**
 * The guides on settings, presence and ask as a service runs them: from the packed package, in processes, with a secret.
 */
import { type ChildProcess, fork } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { copyFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "vitest";
import { atEnd, tempFolder } from "../support/cleanup.ts";
import { installPacked } from "../support/pack.ts";
import { patienceMs } from "../support/patience.ts";
import { freePorts } from "../support/ports.ts";

const places = [0, 1, 2];
/** The index of the server that keeps no file. */
const diskless = 2;
const secret = randomBytes(32).toString("base64url");

interface Server {
  readonly name: string;
  readonly child: ChildProcess;
  users: number;
}

const servers: Server[] = [];
const settings = new Map([["key 0", "default"]]);
let entries: number;
let waiting: { interval: number; timeout: number };
let folder: string;
let ports: number[];
let starts = 0;
let rounds = 0;

async function order<Result>(place: number, ...words: readonly unknown[]): Promise<Result> {
  const { child, name } = servers[place]!;
  const { result, faults } = await new Promise<{ result: Result; faults: string[] }>((resolve, reject) => {
    const fail = () => reject(new Error(`${name} has ended during "${words[0]}"`));
    child.once("exit", fail).once("message", (reply) => {
      child.off("exit", fail);
      resolve(reply as never);
    });
    child.send(words);
  });
  expect(faults, name).toEqual([]);
  return result;
}

async function kill(place: number): Promise<void> {
  if (servers[place]!.child.kill("SIGKILL")) await once(servers[place]!.child, "exit");
}

async function start(place: number): Promise<void> {
  const server = { name: `server-${starts++}`, users: Math.ceil(entries / places.length) };
  const options = {
    ...server,
    secret,
    listen: { host: "127.0.0.1", port: ports[place] },
    peers: ports.map((port) => `127.0.0.1:${port}`),
    identity: join(folder, `${place}.pem`),
    file: place === diskless ? undefined : join(folder, `${place}.map`),
  };
  servers[place] = { ...server, child: fork(join(folder, "server.mjs"), [JSON.stringify(options)], { execArgv: [] }) };
  await order(place, "start");
}

async function write(place: number, values: readonly (readonly [string, string | null])[]): Promise<void> {
  for (const [key, value] of values) {
    if (value === null) settings.delete(key);
    else settings.set(key, value);
  }
  await order(place, "write", values);
}

/** A user leaves. A setting is replaced, one added and one deleted, and these are flushed. */
async function work(place: number): Promise<void> {
  const round = `round ${++rounds}`;
  await order(place, "untrack", --servers[place]!.users);
  await write(place, [
    ["key 0", round],
    [round, "new"],
    [`key ${rounds}`, null],
  ]);
}

const wantedSettings = () => Array.from(settings, ([key, value]) => `${key}=${value}`);

/** The first few unexpected or missing lines of a server. */
async function differences(place: number, what: string, wanted: readonly string[]): Promise<string[]> {
  const lacking = new Set(wanted);
  const wrong = (await order<string[]>(place, what)).filter((line) => !lacking.delete(line));
  return [
    ...wrong.slice(0, 3).map((line) => `has ${line}`),
    ...[...lacking].slice(0, 3).map((line) => `lacks ${line}`),
  ];
}

async function agree(running = places): Promise<void> {
  const users = running.flatMap((place) => {
    const { name, users: length } = servers[place]!;
    return Array.from({ length }, (_, user) => `${name} room:${user % 100} user ${user}=${name}`);
  });
  for (const place of running) {
    const others = running.filter((other) => other !== place).map((other) => servers[other]!.name);
    await expect.poll(() => order(place, "counts"), waiting).toEqual([settings.size, users.length]);
    await expect.poll(() => differences(place, "settings", wantedSettings()), waiting).toEqual([]);
    await expect.poll(() => differences(place, "users", users), waiting).toEqual([]);
    expect(await order(place, "ask")).toEqual(others.sort());
  }
}

/** A rolling restart, a kill, a freeze and a restart of all, with `size` settings and as many users. Call it once per file. */
export async function survivesRestarts(size: number, polling = { interval: 50, timeout: patienceMs }): Promise<void> {
  [entries, waiting] = [size, polling];
  folder = tempFolder();
  await installPacked(folder);
  await copyFile(new URL("./guides-program.mjs", import.meta.url), join(folder, "server.mjs"));
  ports = await freePorts(places.length);
  atEnd(() => Promise.all(servers.map((_server, place) => kill(place))));

  for (const place of places) await start(place);
  await write(
    0,
    Array.from({ length: entries }, (_, index) => [`key ${index}`, `value ${index}`]),
  );
  await agree();

  for (const place of places) {
    await work(place);
    await order(place, "close");
    await kill(place);
    await start(place);
    expect(await differences(place, "settings", wantedSettings()), "right after ready").toEqual([]);
  }
  await agree();

  await work(diskless);
  await kill(diskless);
  await agree([0, 1]);
  await start(diskless);
  await agree();

  servers[1]!.child.kill("SIGSTOP");
  await work(0);
  await agree([0, diskless]);
  servers[1]!.child.kill("SIGCONT");
  await agree();

  // Only the file of the server that starts last has the last writes.
  await kill(1);
  await work(0);
  await Promise.all([kill(0), kill(diskless)]);
  for (const place of places.toReversed()) await start(place);
  await agree();
}
