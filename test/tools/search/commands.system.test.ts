/** The search with real processes. */
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { expect, test } from "vitest";
import { runChild } from "../../../tools/checker/search/child.ts";
import { Commands } from "../../../tools/checker/search/commands.ts";
import { atEnd, tempFolder } from "../../support/cleanup.ts";

test.each([false, true])(
  "cutting off a job kills its children, and removes its files (detached: %s)",
  async (detached) => {
    const server = createServer().listen(0, "127.0.0.1");
    atEnd(() => server.close());
    await once(server, "listening");
    const child = `process.on("SIGTERM", () => {}); net.connect(${server.address().port}, "127.0.0.1").resume()`;
    const parent = `console.log(os.tmpdir());
    child_process.spawn(process.execPath, ["-e", ${JSON.stringify(child)}], { detached: ${detached} })`;
    const [end, log] = [new AbortController(), join(tempFolder(), "log")];
    const exit = runChild(["-e", parent], { log, signal: end.signal });
    const [socket] = await once(server, "connection");
    const temporary = readFileSync(log, "utf8").trim();
    expect(existsSync(temporary)).toBe(true);
    end.abort();
    await once(socket.resume(), "close");
    expect([await exit, existsSync(temporary)]).toEqual(["cut off", false]);
  },
);

test("a range of seeds selects the seeded tests, and a pass leaves no files", async ({ signal }) => {
  const out = tempFolder();
  const run = { path: "test/protocol/core/collections/queue.test.ts", seeds: "5-6", isSeededOnly: true };
  expect(await new Commands(out).test(run, signal)).toEqual({ isCutOff: false, failures: [] });
  expect(readdirSync(out)).toEqual([]);
});

test("an error outside any test is a failure, and its log is kept", async ({ signal }) => {
  const { failures } = await new Commands(tempFolder()).test({ path: "test/missing.test.ts", seeds: "5-6" }, signal);
  expect(failures).toMatchObject([
    { reproduce: "HEARSAY_RANDOM_SEED=5-6 npx vitest run --mode search test/missing.test.ts" },
  ]);
  expect(readFileSync(failures[0].message.split("see ")[1], "utf8")).toContain("No test files found");
});

test("a story that is not worse than on the last release passes, and leaves no files", async ({ signal }) => {
  const out = tempFolder();
  expect(await new Commands(out).check("stories", ["--runs", "1"], signal)).toEqual({ isCutOff: false, failures: [] });
  expect(readdirSync(out)).toEqual([]);
});

test("a workload's failure is read from its saved plan, which is kept", async ({ signal }) => {
  const words = ["--plant", "short-delay", "--runs", "1", "--shrink-for", "0ms"];
  const { failures } = await new Commands(tempFolder()).check("queues", words, signal);
  expect(failures).toMatchObject([{ message: expect.stringContaining('queues-1 violates "no early start"') }]);
  expect(existsSync(failures[0].reproduce.split(" --plan ")[1])).toBe(true);
});

test("a search without time for any job lists its work as not reached", () => {
  const words = ["tools/checker/main.ts", "--for", "1s", "--json", "--out", tempFolder()];
  const { status, stdout } = spawnSync(process.execPath, words, { encoding: "utf8" });
  const notReached = expect.arrayContaining([
    "swarm with fresh seeds",
    "stories with fresh seeds",
    "differential moves with fresh seeds",
    "test/search/planted/patches.test.ts",
  ]);
  expect([status, JSON.parse(stdout)]).toMatchObject([8, { passed: [], failed: [], notReached }]);
});

test.each(["", "30", "0m", "soon"])(".ci/search rejects the time limit '%s' before it installs anything", (limit) => {
  const result = spawnSync(".ci/search", [limit], { encoding: "utf8" });
  expect(result).toMatchObject({ status: 2, stdout: "", stderr: expect.stringMatching(/^Usage/) });
});
