import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { Agent, request } from "node:http";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { describe, expect, test } from "vitest";
import { killedAtEnd, tempFolder } from "../support/cleanup.ts";
import { inTime, patienceMs } from "../support/patience.ts";
import { exampleOutputs } from "./example-outputs.ts";

const run = promisify(execFile);

async function runExample(name: string, variables: NodeJS.ProcessEnv = {}): Promise<string> {
  const options = { env: { ...process.env, ...variables }, timeout: patienceMs };
  const { stdout } = await run(process.execPath, [`examples/${name}.ts`], options);
  return stdout;
}

describe("the examples", () => {
  test.each(
    ["adapters", "recipes"].flatMap((folder) => readdirSync(`examples/${folder}`).map((name) => `${folder}/${name}`)),
  )("%s runs, and ends by itself", async (path) => {
    const env = { ...process.env, ...(path.startsWith("recipes/") && { HEARSAY_DATA_DIR: tempFolder() }) };
    const { stdout } = await run(process.execPath, [`examples/${path}`], { env, timeout: patienceMs });
    expect(stdout).toBe(exampleOutputs[path]);
  });

  test("each have a test", () => {
    const names = readdirSync("examples").sort();
    expect(names).toEqual([
      "adapters",
      "cache-invalidation.ts",
      "config-push.ts",
      "data-directory.ts",
      // It needs PostgreSQL: test/durable/shards/documents.system.test.ts.
      "documents.ts",
      "faults.ts",
      // It runs in several processes: test/durable/shards/game-rooms.system.test.ts.
      "game-rooms.ts",
      "one-job.ts",
      "one-loader.ts",
      "presence.ts",
      "recipes",
      // It runs in several processes: test/environments/example-service.system.test.ts.
      "service.ts",
      // These two: test/peer/api/membership/sharded-cache.sim.test.ts and sharded-cache.system.test.ts.
      "sharded-cache-server.ts",
      "sharded-cache.ts",
      // It runs in several processes: test/integrations/adapters/web-shop.system.test.ts.
      "web-shop.ts",
    ]);
  });

  test.each([
    ["game-rooms", "POST"],
    ["sharded-cache-server", "PUT"],
  ])("%s closes a keep-alive connection that is in use at SIGTERM, and exits", async (name, method) => {
    const env = { ...process.env, PORT: "0", HEARSAY_LISTEN: "127.0.0.1", HEARSAY_DATA_DIR: tempFolder() };
    const child = killedAtEnd(spawn(process.execPath, [`examples/${name}.ts`], { env }));
    const [line] = await inTime(once(createInterface(child.stdout), "line"), "the start");
    const url: string = line.split(" ")[0];
    const agent = new Agent({ keepAlive: true });
    const running = request(`${url}/tea`, { method, agent, headers: { expect: "100-continue" } });
    await inTime(once(running, "continue"), "the start of the request");

    const exit = once(child, "exit");
    child.kill("SIGTERM");
    await expect.poll(() => fetch(url, { method: "HEAD" }).catch(() => "closed")).toBe("closed");
    const [response] = await inTime(once(running.end("green"), "response"), "the response");
    response.resume();
    expect(response.headers.connection).toBe("close");
    expect(await inTime(exit, "the exit")).toEqual([0, null]);
  });

  test("a write on one server invalidates the other's cache", async () => {
    expect(await runExample("cache-invalidation")).toBe("before: 3\nafter: 4\n");
  });

  test("a job in a data directory reaches a worker that starts later", async () => {
    expect(await runExample("data-directory")).toContain("a later worker has sent: welcome, Ann\n");
  });

  test("the data directory example uses a deployment's volume, and leaves it in place", async () => {
    const volume = tempFolder();
    expect(await runExample("data-directory", { HEARSAY_DATA_DIR: volume })).toContain("has sent: welcome, Ann\n");
    expect(readdirSync(volume)).toContain("hearsay.db");
  });

  test("a simulated network keeps its guarantees under injected faults, and the run is repeatable", async () => {
    expect(await runExample("faults")).toMatch(
      /^\d+ messages, \d+ deliveries, 18 peers at the end\nall guarantees held\nthe same again: true\n$/,
    );
  });

  test("run a job in one of several processes, and fail over when that process exits", async () => {
    expect(await runExample("one-job")).toBe(
      "the job runs once: true\nits process has ended, and one other runs it: true\n",
    );
  });

  test("load each key of a shared cache once", async () => {
    expect(await runExample("one-loader")).toBe("300 values, 100 loads\n");
  });

  test("track a room's users across three servers, and drop the users of a lost server", async () => {
    expect(await runExample("presence")).toBe(
      "in the room: ann, bob, cleo, dan\ndan has gone: ann, bob, cleo\nand a server with cleo: ann, bob\n",
    );
  });

  test("push settings to all workers, including one that joins late", async () => {
    expect((await runExample("config-push")).trimEnd().split("\n")).toEqual([
      "first begins with red",
      "first runs with green",
      "late begins with green",
      "late runs with green",
    ]);
  });
});
