/** Runs `examples/game-rooms.ts` in real processes, on the built package. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { openShards } from "../../../src/durable/shards/index.ts";
import { createPeer } from "../../../src/index.ts";
import { closedAtEnd, killedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { inTime } from "../../support/patience.ts";

const keys = Array.from({ length: 30 }, (_, index) => `room-${index}`);

test("the rooms keep every update through a rolling restart, a scale-down and the kill of every host", async () => {
  const dataDir = tempFolder();
  const client = closedAtEnd(await createPeer({ dataDir }));
  const rooms = openShards(client, "rooms", { count: 64 });
  const members = new Map<string, { child: ChildProcess; url: string }>();
  let warnings = "";

  const start = async (name: string) => {
    const child = spawn(process.execPath, ["examples/game-rooms.ts"], {
      env: {
        ...process.env,
        PORT: "0",
        HEARSAY_STABLE_NAME: name,
        HEARSAY_DATA_DIR: dataDir,
      },
    });
    killedAtEnd(child).stderr.on("data", (text) => (warnings += text));
    const [line] = await inTime(once(createInterface(child.stdout), "line"), `the start of ${name}`);
    members.set(name, { child, url: line.split(" ")[0] });
  };
  const stop = async (name: string, signal: NodeJS.Signals) => {
    const { child } = members.get(name)!;
    members.delete(name);
    child.kill(signal);
    return (await inTime(once(child, "exit"), `the end of ${name}`))[0];
  };
  const placement = () => Object.fromEntries(rooms.placement().map(({ peer, shards }) => [peer.stableName, shards]));
  const settled = async (...loads: number[]) => {
    await expect
      .poll(() =>
        rooms
          .placement()
          .map(({ shards }) => shards.length)
          .sort(),
      )
      .toEqual(loads);
    return placement();
  };
  const score = async (key: string) => (await rooms.request(key, "ann")).json<{ ann: number }>().ann;

  const names = ["rooms-0", "rooms-1", "rooms-2"];
  await Promise.all(names.map(start));
  const first = await settled(21, 21, 22);

  const points = new Map(keys.map((key) => [key, 0]));
  const faults: string[] = [];
  let isPlaying = true;
  const players = keys.map(async (key) => {
    for (; isPlaying; await sleep(100)) {
      const result = await score(key).catch(String);
      points.set(key, points.get(key)! + 1);
      if (result !== points.get(key)) faults.push(`${key}: ${result} instead of ${points.get(key)}`);
    }
  });
  try {
    for (const name of names) {
      expect(await stop(name, "SIGTERM")).toBe(0);
      await start(name);
    }
    expect(await settled(21, 21, 22)).toEqual(first);
    expect(await stop("rooms-2", "SIGTERM")).toBe(0);
  } finally {
    isPlaying = false;
    await Promise.all(players);
  }
  expect(faults).toEqual([]);

  for (const name of ["rooms-1", "rooms-0"]) await stop(name, "SIGKILL");
  await start("rooms-0");
  await settled(64);
  const { url } = members.get("rooms-0")!;
  const scores = keys.map(async (key) => (await fetch(`${url}/${key}`, { method: "POST", body: "ann" })).json());
  expect(await Promise.all(scores)).toEqual(keys.map((key) => ({ ann: points.get(key)! + 1 })));
  expect(warnings).toBe("");
});
