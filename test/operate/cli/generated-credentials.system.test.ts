/** Where a command puts the admin token and the Redis password that it generates. */
import { existsSync, readFileSync, statSync } from "node:fs";
import { devNull } from "node:os";
import { dirname } from "node:path";
import { expect, test } from "vitest";
import { hasScript, until, Workshop } from "./running.ts";

const up = "up --peers 1 --seeds 1 --messages 0";

test.each([
  ["peer --http 0", "the token"],
  ["seed --port 0 --http 0", "the token"],
  ["queue replica mail --memory --http 0", "the token"],
  [up, "the token"],
  [`${up} --redis`, "the Redis password"],
])("in a pipe, hearsay %s saves %s in a private file until it exits", async (command, credential) => {
  const running = new Workshop().run(command.split(" "));
  const printed = () => running.stdout() + running.stderr();
  const pathOf = () => new RegExp(`${credential} in (.+)\n`).exec(printed())?.[1];
  await until(() => pathOf() !== undefined, "it names the file", running);
  const path = pathOf()!;
  const [generated] = /[0-9a-f]{32}/.exec(readFileSync(path, "utf8"))!;
  expect([dirname(path), path].map((one) => statSync(one).mode & 0o777)).toEqual([0o700, 0o600]);
  running.child.kill("SIGINT");
  expect(await running.exit()).toBe(0);
  expect(printed()).not.toContain(generated);
  expect(existsSync(dirname(path))).toBe(false);
});

test("without a temporary folder, the endpoint runs without a link, and a Redis port does not", async () => {
  const env = { TMPDIR: devNull };
  const peer = new Workshop().run(["peer", "--http", "0"], "", env);
  await until(() => peer.stderr().includes("Admin endpoint: "), "it listens", peer);
  expect(peer.stderr()).toContain("Set HEARSAY_HTTP_TOKEN");
  expect(peer.stderr()).not.toContain("/token/");
  const { code, stderr } = await new Workshop().run([...up.split(" "), "--redis"], "", env).result();
  expect([code, stderr]).toEqual([2, expect.stringContaining("Set HEARSAY_REDIS_PASSWORD")]);
});

test.runIf(hasScript()).each([
  ["peer --http 0", "xterm"],
  [up, "xterm"],
  [up, "dumb"],
])("hearsay %s prints its whole link to the terminal %s", async (command, TERM) => {
  const inTerminal = ["sh", "-c", `exec script -qec "stty cols 100 rows 30; exec $0 $*" ${devNull}`];
  const running = new Workshop().run(command.split(" "), undefined, { TERM }, inTerminal);
  const link = () => /http:\S+\/token\/[0-9a-f]{32}\//.exec(running.stdout())?.[0];
  await until(() => link() !== undefined, "it prints the link", running);
  expect((await fetch(`${link()}api/v1/self`)).status).toBe(200);
  running.child.stdin.write("\u0003");
  expect(await running.exit()).toBe(0);
});
