/**
 * Measures the CPU time of a request to a web application: on one data directory, and on Redis with `connect-redis`,
 * `rate-limit-redis`, `@keyv/redis` and BullMQ. It counts all threads of the application's processes and of Redis, with
 * the kernel's share, but not the clients. Redis syncs its log once a second, and Hearsay before it confirms a write.
 *
 * Each request passes a rate limit, reads its session, and reads a price from the cache. A user comes back within a
 * minute, so Hearsay skips most touches of a session. `cart` shows the cost if each request has to write its session.
 */
import { type ChildProcess, fork } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { Agent, get } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ended, nextMessage, order, profileFlags } from "./children.ts";
import { columns } from "./figures.ts";
import { cpuUsOf } from "./fleet/proc.ts";
import { BenchError } from "./harness/workspace.ts";
import { median, sum, threeDigits } from "./statistics.ts";
import { startRedis } from "./systems/servers.ts";

/** `page` only reads, `cart` changes the session, and `order` stores an order, which a job then bills. */
export const webLoads = ["page", "cart", "order"] as const;

/** Options of the benchmark. */
export interface WebOptions {
  readonly loads: readonly (typeof webLoads)[number][];
  /** The numbers of requests that are under way at a time. */
  readonly clients: readonly number[];
  readonly processes: number;
  /** The requests of a turn. */
  readonly requests: number;
  readonly rounds: number;
  readonly profile?: string | undefined;
  progress(line: string): void;
}

/** The median CPU time of a request, in microseconds. The goal is no more than on Redis. */
export interface WebFigure {
  readonly load: string;
  readonly clients: number;
  readonly hearsayUs: number;
  readonly redisUs: number;
  readonly met: boolean;
}

const users = 500;
const loginsAtOnce = 25;
const items = 100;
/** Turns that are not counted. The compiler needs some thousand calls. */
const warmUpRounds = 2;
const billingMaxMs = 60_000;
/** A process may write a profile as it ends. */
const exitMaxMs = 30_000;

/** The processes of one system, and its users. */
class Site {
  readonly children: ChildProcess[] = [];
  readonly #otherPids: readonly number[];
  readonly #ports: number[] = [];
  readonly #cookies: string[] = [];
  readonly #agent = new Agent({ keepAlive: true, timeout: 4_000 });
  #requests = 0;
  #orders = 0;

  constructor(otherPids: readonly number[]) {
    this.#otherPids = otherPids;
  }

  async start(name: string, settings: object, { processes, profile }: WebOptions): Promise<void> {
    for (let at = 0; at < processes; at++) {
      const execArgv = profile === undefined ? [] : profileFlags(join(profile, `${name}-${at}`));
      const child = fork(new URL("./web/server.mjs", import.meta.url), [JSON.stringify(settings)], { execArgv });
      this.children.push(child);
      this.#ports.push((await nextMessage<{ port: number }>(child, name)).port);
    }
    const logIn = async (user: number): Promise<void> => {
      for (; user < users; user += loginsAtOnce) this.#cookies[user] = await this.#send(`/login/user${user}`, user);
    };
    await Promise.all(Array.from({ length: loginsAtOnce }, (_none, first) => logIn(first)));
  }

  /** @returns the CPU time of a request, in microseconds */
  async turn(load: string, clients: number, requests: number): Promise<number> {
    const cpuUs = (): number => sum([...this.#otherPids, ...this.children.map(({ pid }) => pid!)].map(cpuUsOf));
    const [before, last] = [cpuUs(), this.#requests + requests];
    const browse = async (): Promise<void> => {
      while (this.#requests < last) {
        const number = this.#requests++;
        await this.#send(`/${load}/${number}/item${number % items}`, number % users);
      }
    };
    await Promise.all(Array.from({ length: clients }, browse));
    if (load === "order") await this.#untilBilled(requests);
    return (cpuUs() - before) / requests;
  }

  async stop(): Promise<void> {
    this.#agent.destroy();
    for (const child of this.children.toReversed()) await ended(child, exitMaxMs);
  }

  async #untilBilled(newOrders: number): Promise<void> {
    this.#orders += newOrders;
    for (const limit = AbortSignal.timeout(billingMaxMs); !limit.aborted; await sleep(20)) {
      const replies = await Promise.all(this.children.map((child) => order<{ billed: number }>(child, {})));
      if (sum(replies.map(({ billed }) => billed)) >= this.#orders) return;
    }
    throw new BenchError("some orders were not billed");
  }

  /** @returns the cookie that the response sets */
  #send(path: string, user: number): Promise<string> {
    const port = this.#ports[user % this.#ports.length];
    const headers = { cookie: this.#cookies[user] ?? "", "x-client": user };
    return new Promise((resolve, reject) => {
      get({ host: "127.0.0.1", port, path, headers, agent: this.#agent }, (response) => {
        if (response.statusCode !== 200) reject(new BenchError(`${path} has got the status ${response.statusCode}`));
        response.resume().on("end", () => resolve(response.headers["set-cookie"]?.[0]?.split(";")[0] ?? ""));
      }).on("error", reject);
    });
  }
}

/** The systems take turns, so both meet the same noise. */
export async function benchWeb(options: WebOptions): Promise<WebFigure[]> {
  await using stack = new AsyncDisposableStack();
  const folder = stack.adopt(mkdtempSync(join(tmpdir(), "hearsay-bench-")), (path) =>
    rmSync(path, { recursive: true }),
  );
  const server = stack.adopt(await startRedis(folder, "everysec"), (one) => one.stop());
  const sites = [[], [server.pid]].map((pids) => stack.adopt(new Site(pids), (site) => site.stop()));
  await sites[0]!.start("hearsay", { dataDir: join(folder, "data") }, options);
  await sites[1]!.start("redis", { redisPort: server.port }, options);
  const figures: WebFigure[] = [];
  for (const load of options.loads)
    for (const clients of options.clients) {
      options.progress(`${load}, ${clients} at a time`);
      const turns = sites.map((): number[] => []);
      for (let round = 0; round < warmUpRounds + options.rounds; round++)
        for (const [at, site] of sites.entries()) turns[at]!.push(await site.turn(load, clients, options.requests));
      const [hearsayUs, redisUs] = turns.map((all) => threeDigits(median(all.slice(warmUpRounds)))) as [number, number];
      figures.push({ load, clients, hearsayUs, redisUs, met: hearsayUs <= redisUs });
    }
  return figures;
}

/** Formats the figures. */
export function webTable(figures: readonly WebFigure[]): string {
  const rows = figures.map(({ load, clients, hearsayUs, redisUs, met }) => [
    load,
    ...[clients, hearsayUs, redisUs].map((value) => value.toLocaleString("en")),
    (hearsayUs / redisUs).toFixed(2),
    met ? "met" : "MISSED",
  ]);
  return columns(["CPU per request, µs", "at a time", "Hearsay", "Redis", "ratio", "goal ≤ 1"], rows);
}
