/** Requests and jobs between processes with a secret, from the build in `lib/`. */
import { type ChildProcess, fork } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { killedAtEnd } from "../support/cleanup.ts";
import { until } from "../support/patience.ts";

const secret = randomBytes(32).toString("base64url");

/** One process of `service-program.mjs`. */
export class Service {
  readonly child: ChildProcess;
  /** The numbers of the requests and jobs that it has begun. */
  readonly runs: number[] = [];
  address = "";

  private constructor(peers: string) {
    const env = { ...process.env, HEARSAY_SECRET: secret, HEARSAY_PEERS: peers };
    const program = new URL("./service-program.mjs", import.meta.url);
    this.child = killedAtEnd(
      fork(program, [pathToFileURL(resolve("lib/index.js")).href], {
        env,
        stdio: ["ignore", "pipe", "inherit", "ipc"],
      }),
    );
    createInterface(this.child.stdout!).on("line", (line) => this.runs.push(Number(line)));
  }

  static async start(contact?: Service, role?: string): Promise<Service> {
    const service = new Service(contact?.address ?? "");
    await once(service.child, "message");
    service.address = await service.order("address");
    if (role !== undefined) await service.order(role);
    return service;
  }

  async order<Result>(...words: unknown[]): Promise<Result> {
    this.child.send(words);
    return (await once(this.child, "message"))[0].result;
  }

  /** Ends it, and waits for its last lines. */
  async end(): Promise<void> {
    this.child.kill("SIGKILL");
    await once(this.child, "close");
  }
}

/** Declares the tests in which processes fail or restart during at least `count` calls. */
export function testFaultsDuringCalls(count: number): void {
  test("in a rolling restart of three replicas with drain, no request fails, and none runs twice", async () => {
    const caller = await Service.start();
    const replicas = await Promise.all([0, 1, 2].map(() => Service.start(caller, "answer")));
    await caller.order("ready", 4);
    const errors: string[] = [];
    for (const [step, old] of [...replicas].entries()) {
      const before = old.runs.length;
      // A replica whose first probe was slow counts as distant, and gets no requests until a later one is faster. A fixed
      // number of requests could be over by then, so they go on until the replica has been replaced.
      await caller.order("beginRequests", 16);
      await until(() => old.runs.length > before + 100, "requests at the old replica");
      await old.order("drain");
      await old.end();
      replicas.push(await Service.start(caller, "answer"));
      errors.push(...(await caller.order<string[]>("endRequests", ((step + 1) * count) / 3)));
    }
    await Promise.all(replicas.slice(3).map((replica) => replica.end()));
    expect(errors).toEqual([]);
    const made = await caller.order<number>("callsMade");
    expect(made).toBeGreaterThanOrEqual(count);
    expect(replicas.flatMap(({ runs }) => runs).sort((a, b) => a - b)).toEqual([...Array(made).keys()]);
  });

  test("of four workers one is killed and one frozen: all jobs finish, and only theirs run again", async () => {
    const dispatcher = await Service.start();
    const workers = await Promise.all([0, 1, 2, 3].map(() => Service.start(dispatcher, "work")));
    const [killed, frozen, ...healthy] = workers as [Service, Service, ...Service[]];
    await dispatcher.order("ready", 5);
    const jobs = dispatcher.order<string[]>("call", "dispatch", count, count);
    await until(() => killed.runs.length > count / 50, "jobs at the first worker");
    await killed.end();
    await until(() => frozen.runs.length > count / 20, "jobs at the second worker");
    frozen.child.kill("SIGSTOP");
    expect(await jobs).toEqual([]);
    await Promise.all([frozen, ...healthy].map((worker) => worker.end()));
    const ofHealthy = healthy.flatMap(({ runs }) => runs);
    const all = workers.flatMap(({ runs }) => runs);
    expect([new Set(all).size, new Set(ofHealthy).size]).toEqual([count, ofHealthy.length]);
    // Each of the two had four slots.
    expect(all.length - count).toBeLessThanOrEqual(8);
  });
}
