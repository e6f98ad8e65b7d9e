/**
 * Measures a broadcast among three Socket.IO servers, each in a process of its own: Hearsay with a secret, compared
 * with the Redis adapter with TLS. The time runs from `io.emit` until the client of each server has the event.
 */

import { type ChildProcess, fork } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { io as connect, type Socket } from "socket.io-client";
import { quantile } from "../tools/lab/experiments/rows.ts";
import { allKilled, startBroker } from "./children.ts";
import { machineMs } from "./clock.ts";
import { type Figure, figure } from "./figures.ts";
import { freePorts } from "./harness/ports.ts";
import { missingProgram } from "./systems/install.ts";
import { createCertificate, redisBroker } from "./systems/setup.ts";

/** Options of the benchmark. */
export interface SocketIoBenchOptions {
  /** Turns of each system. A turn has 200 broadcasts. */
  readonly rounds: number;
}

const broadcastsPerTurn = 200;
/** Turns that are not counted. The compiler needs some thousand calls. */
const warmUpRounds = 20;
/** Between two counted broadcasts, so that each one travels alone. */
const pauseMs = 2;
const limitMs = 10_000;
/** Goal for our median, as a multiple of Redis'. */
const goal = 1.25;

/** Returns the median and the 99th percentile of the times. The systems take turns, so all meet the same noise. */
export async function benchSocketIo({ rounds }: SocketIoBenchOptions): Promise<Figure[]> {
  if (missingProgram("redis") !== undefined) throw new Error("this benchmark needs redis-server");
  const folder = mkdtempSync(join(tmpdir(), "hearsay-bench-"));
  const children: ChildProcess[] = [];
  const clients: Socket[] = [];
  try {
    const [port] = (await freePorts(1)) as [number];
    const tls = createCertificate(folder, "127.0.0.1");
    children.push(startBroker(redisBroker("127.0.0.1", port, tls, folder)));
    const redis = { port, cert: tls.cert };
    const secret = randomBytes(32).toString("base64url");
    const systems = [];
    for (const options of [{ secret }, { secret, retain: false }, { redis }]) {
      systems.push(await start(options, children, clients));
    }
    const timesMs = systems.map((): number[] => []);
    for (let round = -warmUpRounds; round < rounds; round++) {
      for (const [index, broadcast] of systems.entries()) {
        for (let i = 0; i < broadcastsPerTurn; i++) {
          const tookMs = await broadcast(i % 3);
          if (round < 0) continue;
          timesMs[index]!.push(tookMs);
          await sleep(pauseMs);
        }
      }
    }
    const theirs = timesMs[2]!;
    return ["default", "retain: false"].flatMap((name, index) => {
      const at = (share: number) => [quantile(timesMs[index]!, share), quantile(theirs, share)] as const;
      return [
        figure(`${name}: to the last client, p50, ms; beside Redis`, 3, ...at(0.5)),
        figure("the same, as a multiple of Redis", 3, at(0.5)[0] / at(0.5)[1], null, goal),
        figure(`${name}: to the last client, p99, ms; beside Redis`, 3, ...at(0.99)),
      ];
    });
  } finally {
    for (const client of clients) client.close();
    await allKilled(children, "SIGKILL");
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Starts three servers with a client each. Returns a function that times one broadcast, in milliseconds. */
async function start(options: object, children: ChildProcess[], clients: Socket[]) {
  const servers: ChildProcess[] = [];
  const peers: string[] = [];
  let heard = (_sentNs: number): void => {};
  for (let i = 0; i < 3; i++) {
    const args = [JSON.stringify({ ...options, peers })];
    const server = fork(new URL("./socket.io/server.mjs", import.meta.url), args, { execArgv: [] });
    children.push(server);
    servers.push(server);
    const [{ port, address }] = await once(server, "message", { signal: AbortSignal.timeout(limitMs) });
    peers.push(address);
    const client = connect(`http://127.0.0.1:${port}`, { transports: ["websocket"] });
    clients.push(client.on("news", (sentNs: number) => heard(sentNs)));
    await new Promise<void>((resolve, reject) => client.once("connect", resolve).once("connect_error", reject));
  }
  return (from: number) =>
    new Promise<number>((resolve, reject) => {
      const timer = setTimeout(() => reject(new Error("a broadcast was lost")), limitMs);
      let missing = servers.length;
      heard = (sentNs) => {
        if (--missing > 0) return;
        resolve(machineMs() - sentNs / 1e6);
        clearTimeout(timer);
      };
      servers[from]!.send("broadcast");
    });
}
