/** What commands ask of a peer, a queue or a server, and what they make of the answers. */
import { Command } from "commander";
import { expect, test, vi } from "vitest";
import { askCommand } from "../../../src/operate/cli/commands/ask-command.ts";
import { requestCommand } from "../../../src/operate/cli/commands/call-commands.ts";
import { getCommand, setCommand } from "../../../src/operate/cli/commands/latest-commands.ts";
import { prepareRedis } from "../../../src/operate/cli/commands/peer/redis-port.ts";
import { runJobs } from "../../../src/operate/cli/commands/queue/change.ts";
import { failureOf } from "../../../src/operate/cli/failure.ts";
import { withRedisFlags } from "../../../src/operate/cli/options/redis-flags.ts";
import { HearsayError } from "../../../src/peer/api/errors.ts";

const given = vi.hoisted(() => ({
  peer: {},
  queue: {},
  serveRedis: vi.fn(async () => ({ url: "" })),
  output: { line() {}, jsonLine() {}, note() {}, event() {}, waitForDrain() {}, warning: vi.fn() },
}));
vi.mock("../../../src/operate/cli/observer.ts", () => ({
  withObserver: (_options, _text, work) => work(given.peer, given.output),
}));
vi.mock("../../../src/operate/cli/commands/queue/observer-queue.ts", () => ({
  withObserverQueue: (_name, _options, work) => work(given.queue, given.output),
}));
vi.mock("../../../src/integrations/redis/index.ts", () => ({ serveRedis: given.serveRedis }));

test.each(["remove", "retry"] as const)("%s matches keys only for jobs that the user names", async (action) => {
  const change = vi.fn(async (_job) => true);
  given.queue = { failed: () => [{ id: "a" }], [action]: change };
  await runJobs(action, "mail", [], { allFailed: true });
  await runJobs(action, "mail", [], { allDoubtful: true });
  await runJobs(action, "mail", ["a"], {});
  expect(change.mock.calls.map(([job]) => job)).toEqual([{ id: "a" }, { id: "a" }, "a"]);
});

test.each([
  ["request", requestCommand],
  ["ask", askCommand],
])("%s waits as long as the library's call, unless --timeout is given", async (name, command) => {
  const call = vi.fn(async (_topic, _payload, _options) => Promise.reject(new Error("enough")));
  given.peer = { [name]: call };
  for (const flags of [[], ["--timeout", "2s"]]) {
    await expect(command().parseAsync(["price", ...flags], { from: "user" })).rejects.toThrow("enough");
  }
  expect(call.mock.calls.map(([, , options]) => options.timeoutMs)).toEqual([undefined, 2_000]);
});

test("get and set exit with code 8 if the values do not arrive", async () => {
  const ready = ({ signal }) =>
    new Promise((_resolve, reject) => signal.addEventListener("abort", () => reject(new HearsayError("aborted", ""))));
  given.peer = { latest: () => ({ ready }) };
  for (const [command, ...words] of [[getCommand()], [setCommand(), "color", "red"]]) {
    const running = command.parseAsync(["config", ...words, "--timeout", "100ms"], { from: "user" });
    expect((await running.catch(failureOf)).exitCode).toBe(8);
  }
});

test("--redis with a range uses the first port, and warns", async () => {
  const flags = withRedisFlags(new Command()).parse(["--redis", "6379-6390"], { from: "user" }).opts();
  await (await prepareRedis(flags))!(given.peer, given.output, () => {});
  expect(given.output.warning).toHaveBeenCalledWith(expect.stringContaining("only port 6379"));
  expect(given.serveRedis.mock.lastCall[1]).toMatchObject({ port: 6379 });
  expect(given.serveRedis.mock.lastCall[1]).not.toHaveProperty("lastPort");
});
