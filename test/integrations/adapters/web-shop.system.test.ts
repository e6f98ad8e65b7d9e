/** Runs `examples/web-shop.ts` in real processes that share a data directory. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { expect, test } from "vitest";
import { type Keys, openKeys } from "../../../src/durable/keys/index.ts";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { startTestPeer } from "../../support/api/loopback.ts";
import { killedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { inTime } from "../../support/patience.ts";
import { secret } from "./web.ts";

const users = ["ann", "bob", "cy"];
const ordersPerPhase = 12;

class Shop {
  readonly dataDir = tempFolder();
  /** The processes that the load balancer knows, oldest first. */
  readonly servers: { readonly child: ChildProcess; readonly url: string }[] = [];
  /** The requests that were answered, and those whose connection was refused or broke. */
  readonly requests = { answered: 0, failed: 0 };
  remaining = Number.POSITIVE_INFINITY;
  #turn = 0;

  async start(): Promise<void> {
    // With NODE_ENV=test, Express would not print the error behind a status of 500.
    const settings = { NODE_ENV: "production", PORT: "0", SESSION_SECRET: secret, HEARSAY_LISTEN: "127.0.0.1" };
    const options = {
      env: { ...process.env, ...settings, HEARSAY_DATA_DIR: this.dataDir },
      stdio: ["ignore", "pipe", "inherit"] as never,
    };
    const child: ChildProcess = killedAtEnd(spawn(process.execPath, ["examples/web-shop.ts"], options));
    const [url] = await inTime(once(createInterface(child.stdout!), "line"), "the start");
    this.servers.push({ child, url });
  }

  /** Ends the oldest process. @returns its exit code */
  async stop(signal: NodeJS.Signals): Promise<number | null> {
    const { child } = this.servers.shift()!;
    child.kill(signal);
    return (await inTime(once(child, "exit"), "the exit"))[0];
  }

  /** Like a load balancer, it repeats a request at the next process if the connection fails. */
  async send(method: string, path: string, cookie = ""): Promise<{ status: number; cookie?: string; text: string }> {
    for (;;) {
      const server = this.servers[this.#turn++ % this.servers.length]!;
      try {
        const response = await fetch(server.url + path, { method, headers: { cookie } });
        const text = await response.text();
        this.requests.answered++;
        this.remaining = Math.min(this.remaining, Number(response.headers.get("x-ratelimit-remaining")));
        return { status: response.status, cookie: response.headers.getSetCookie()[0]?.split(";")[0] ?? "", text };
      } catch (error) {
        if (this.servers.includes(server)) throw error;
        this.requests.failed++;
      }
    }
  }
}

test("through a deployment and a crash, nobody is logged out, no hit is forgotten, and each order is billed once, in order", async () => {
  const shop = new Shop();
  await shop.start();
  await shop.start();
  const cookies = await Promise.all(users.map(async (user) => (await shop.send("POST", `/login/${user}`)).cookie));
  expect((await shop.send("GET", "/account")).status).toBe(401);

  let placed = 0;
  /** Each user orders, and repeats each request. In the middle of that, `event` begins. */
  async function orderDuring(event: () => Promise<unknown>): Promise<void> {
    let happening: Promise<unknown> | undefined;
    await Promise.all(
      cookies.map(async (cookie) => {
        for (let number = placed; number < placed + ordersPerPhase; number++) {
          if (number === placed + ordersPerPhase / 2) happening ??= event();
          const order = async () => (await shop.send("PUT", `/orders/${number}/tea`, cookie)).status;
          expect([await order(), await order()]).toEqual([expect.toBeOneOf([200, 201]), 200]);
        }
      }),
    );
    await happening;
    placed += ordersPerPhase;
  }

  for (const _ of ["first", "second"]) {
    await shop.start();
    await orderDuring(async () => expect(await shop.stop("SIGTERM")).toBe(0));
  }
  // One of these two has the directory's files.
  for (const _ of ["first", "second"]) {
    await orderDuring(() => shop.stop("SIGKILL"));
    await shop.start();
  }

  const { answered, failed } = shop.requests;
  expect(1_000 - shop.remaining - answered).toSatisfy((unanswered: number) => unanswered >= 0 && unanswered <= failed);
  const peer = await startTestPeer({ dataDir: shop.dataDir });
  const billing = await openQueue(peer, "billing");
  await expect
    .poll(async () => (await billing.status()).counts)
    .toMatchObject({ waiting: 0, delayed: 0, running: 0, failed: 0 });
  const keys: Keys = await openKeys(peer, "shop");
  for (const [at, user] of users.entries()) {
    const numbers = Array.from({ length: placed }, (_none, number) => number);
    const bills = await Promise.all(numbers.map(async (number) => (await keys.get(`bill/${user}/${number}`)).value));
    expect(bills).toEqual(numbers.map((number) => ({ before: 300 * number, cents: 300 })));
    expect(JSON.parse((await shop.send("GET", "/account", cookies[at])).text)).toEqual({ user, owed: 300 * placed });
  }
});
