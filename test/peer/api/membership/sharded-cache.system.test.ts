/** Runs `examples/sharded-cache-server.ts` in real processes, which get their names from the environment. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { expect, test } from "vitest";
import { createPeer } from "../../../../src/index.ts";
import { closedAtEnd, killedAtEnd } from "../../../support/cleanup.ts";
import { inTime } from "../../../support/patience.ts";

const keys = Array.from({ length: 200 }, (_, index) => `key-${index}`);
const where = { tags: { role: "cache" } };

test("the cache keeps every value through a join, a rolling restart and a kill, and its keys return", async () => {
  const watcher = closedAtEnd(await createPeer({ observer: true }));
  const members = new Map();
  const values = new Map<string, string>();
  let warnings = "";

  const start = async (name: string) => {
    const child = spawn(process.execPath, ["examples/sharded-cache-server.ts"], {
      env: {
        ...process.env,
        PORT: "0",
        HEARSAY_STABLE_NAME: name,
        HEARSAY_PEERS: watcher.address,
        // A busy host stalls processes, which would count as further deaths. A kill is still noticed at once.
        HEARSAY_MAX_PAUSE_MS: "30000",
      },
    });
    killedAtEnd(child).stderr.on("data", (text) => (warnings += text));
    const [line] = await inTime(once(createInterface(child.stdout), "line"), `the start of ${name}`);
    members.set(name, { child, url: line.split(" ")[0] });
    await expect.poll(() => watcher.owners("key", 9, { where }).length).toBe(members.size);
  };
  const stop = async (name: string, signal: NodeJS.Signals) => {
    const { child } = members.get(name);
    members.delete(name);
    child.kill(signal);
    return (await inTime(once(child, "exit"), `the end of ${name}`))[0];
  };
  const urlOf = (key: string) => `${[...members.values()][keys.indexOf(key) % members.size].url}/${key}`;
  const write = async (some: string[], text: string) => {
    for (const key of some) {
      expect((await fetch(urlOf(key), { method: "PUT", body: `${text} ${key}` })).status).toBe(200);
      values.set(key, `${text} ${key}`);
    }
  };
  const expectValues = async () => {
    const found = await Promise.all(keys.map(async (key) => [key, await (await fetch(urlOf(key))).text()]));
    expect(new Map(found)).toEqual(values);
  };
  /** For each process, the keys in its memory. */
  const holdings = async () => {
    const all = [...members].map(async ([name, { url }]) => [name, (await (await fetch(url)).json()).sort()]);
    return Object.fromEntries(await Promise.all(all));
  };
  const settled = async () => {
    await expect.poll(() => watcher.owners("key", 9, { where }).length).toBe(members.size);
    const keysOf = (name: string) =>
      keys.filter((key) => watcher.owners(key, 2, { where }).some(({ stableName }) => stableName === name)).sort();
    await expect.poll(holdings).toEqual(Object.fromEntries([...members.keys()].map((name) => [name, keysOf(name)])));
    await expectValues();
    return holdings();
  };

  const names = ["cache-0", "cache-1", "cache-2", "cache-3"];
  for (const name of names.slice(0, 3)) await start(name);
  await write(keys, "first");
  await start("cache-3");
  await expectValues();
  const first = await settled();
  for (const name of names) expect(first[name].length).toBeGreaterThan(60);

  for (const [index, name] of names.entries()) {
    const [exitCode] = await Promise.all([stop(name, "SIGTERM"), write(keys.slice(20 * index, 20 * index + 20), name)]);
    expect(exitCode).toBe(0);
    await expectValues();
    await start(name);
    await expectValues();
  }
  expect(await settled()).toEqual(first);

  await stop("cache-2", "SIGKILL");
  await expectValues();
  await settled();
  await start("cache-2");
  expect(await settled()).toEqual(first);
  expect(warnings).toBe("");
});
