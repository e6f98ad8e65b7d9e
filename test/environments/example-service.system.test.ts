/** Runs `examples/service.ts` from the packed package: with three replicas in memory, and with a data directory. */
import { spawn } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { copyFile, symlink, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, expect, test } from "vitest";
import { openQueue } from "../../src/durable/queue/index.ts";
import { createPeer } from "../../src/index.ts";
import { closedAtEnd, killedAtEnd, tempFolder } from "../support/cleanup.ts";
import { installPacked } from "../support/pack.ts";

/** An SDK that prints each span. */
const tracing = `
  import { providerFor, register } from "${new URL("../integrations/otel/sdk.ts", import.meta.url)}";
  const exporter = {
    export(spans, done) {
      for (const span of spans) console.log("span", span.spanContext().traceId, span.name);
      done({ code: 0 });
    },
  };
  register(providerFor(exporter));`;
const secret = randomBytes(32).toString("hex");
const token = randomBytes(16).toString("hex");
let cwd: string;

beforeAll(async () => {
  cwd = tempFolder();
  await installPacked(cwd);
  await symlink(resolve("node_modules/@opentelemetry"), join(cwd, "node_modules/@opentelemetry"));
  await copyFile(join(cwd, "node_modules/hearsay/examples/service.ts"), join(cwd, "service.mts"));
  await writeFile(join(cwd, "tracing.mjs"), tracing);
});

async function startReplica(name: string, variables: NodeJS.ProcessEnv) {
  const child = spawn(process.execPath, ["--import", "./tracing.mjs", "service.mts"], {
    cwd,
    env: { ...process.env, NAME: name, PORT: "0", HEARSAY_HTTP_TOKEN: token, ...variables },
    stdio: ["ignore", "pipe", "inherit"],
  });
  killedAtEnd(child);
  const lines: string[] = [];
  createInterface(child.stdout).on("line", (line) => lines.push(line));
  const urls = () => /^shop at (\S+) and dashboard at (\S+)$/m.exec(lines.join("\n"));
  await expect.poll(urls).not.toBeNull();
  return { child, lines, shop: urls()![1]!, admin: urls()![2]! };
}

type Replica = Awaited<ReturnType<typeof startReplica>>;

async function order({ shop }: Replica, user: string, item = "tea"): Promise<string> {
  const response = await fetch(`${shop}orders?user=${user}&item=${item}`, { method: "POST" });
  return `${response.status} ${await response.text()}`;
}

async function stop({ child }: Replica): Promise<void> {
  child.kill("SIGTERM");
  expect(await once(child, "exit")).toEqual([0, null]);
}

const hashOf = (bytes: Uint8Array) => createHash("sha256").update(bytes).digest("hex");
const invoicesOf = ({ lines }: Replica) => lines.flatMap((line) => /^wrote (.+)\.pdf$/.exec(line)?.[1] ?? []);
const tracesOf = ({ lines }: Replica, span: string) =>
  lines.filter((line) => line.startsWith("span ") && line.endsWith(span)).map((line) => line.split(" ")[1]);

test("three replicas of the example service share their work, and no order or invoice is lost when two are replaced", async () => {
  const auditor = closedAtEnd(await createPeer({ secret, listen: { host: "127.0.0.1" }, observer: true }));
  const audit: string[] = [];
  const deaths: unknown[] = [];
  auditor.listen("audit", (message) => audit.push(message.text()));
  auditor.on("dead", ({ peer }) => deaths.push(peer.tags));
  const variables = { HEARSAY_SECRET: secret, HEARSAY_LISTEN: "127.0.0.1", HEARSAY_PEERS: auditor.address };
  const start = (name: string) => startReplica(name, variables);
  const [one, two, three] = await Promise.all([start("one"), start("two"), start("three")]);

  const results = [await order(one, "ann")];
  expect(results[0]).toMatch(/^201 [\w-]{36}$/);
  expect(await order(one, "ann", "gold")).toBe("404 there is no such item");
  await expect
    .poll(async () => (await fetch(`${two.shop}orders`)).json())
    .toMatchObject([{ user: "ann", item: "tea", cents: 300, takenBy: "one" }]);
  await expect.poll(() => tracesOf(one, "publish user:{id}:ordered")).toHaveLength(1);
  await expect
    .poll(() => tracesOf(two, "process user:{id}:ordered"))
    .toEqual(tracesOf(one, "publish user:{id}:ordered"));

  expect((await fetch(`${one.admin}readyz`)).status).toBe(200);
  expect(await (await fetch(`${one.admin}metrics`, { headers: { authorization: `Bearer ${token}` } })).text()).toMatch(
    /^hearsay_messages_published_total [1-9]/m,
  );

  // Customers go on ordering at one replica, while the two others are replaced.
  let isOpen = true;
  const customers = Array.from({ length: 4 }, async (_, customer) => {
    while (isOpen) {
      results.push(await order(one, `user${customer}`, customer % 2 === 0 ? "tea" : "cake"));
      // An order does not wait for its invoice, so without a pause the backlog would take minutes.
      await sleep(40);
    }
  });
  // Without files, one replica runs no jobs.
  await expect
    .poll(() => [one, two, three].filter((replica) => invoicesOf(replica).length > 0).length)
    .toBeGreaterThan(1);

  const banner = randomBytes(3_000_000);
  expect((await fetch(`${one.shop}banner`, { method: "PUT", body: banner })).status).toBe(204);
  await expect
    .poll(async () => hashOf(new Uint8Array(await (await fetch(`${three.shop}banner`)).arrayBuffer())))
    .toBe(hashOf(banner));

  const four = await start("four");
  await stop(two);
  const five = await start("five");
  await stop(three);
  isOpen = false;
  await Promise.all(customers);
  expect(results.filter((result) => !result.startsWith("201 "))).toEqual([]);
  await stop(one);

  const replicas = [one, two, three, four, five];
  await expect.poll(() => replicas.flatMap(invoicesOf).sort()).toEqual(results.map((result) => result.slice(4)).sort());
  await Promise.all([four, five].map(stop));
  await expect.poll(() => audit.length).toBe(results.length);
  expect(tracesOf(one, "dispatch invoice")).toHaveLength(results.length);
  await expect
    .poll(() => replicas.flatMap((replica) => tracesOf(replica, "work invoice")).sort())
    .toEqual(tracesOf(one, "dispatch invoice").sort());
  expect(one.lines).toContainEqual(expect.stringMatching(/^hearsay: Join -- .*name=two/));
  expect(deaths).toEqual([]);
});

test("the example service keeps its invoices in HEARSAY_DATA_DIR when its only process is killed", async () => {
  const dataDir = tempFolder();
  async function control(action: "pause" | "resume"): Promise<void> {
    const peer = closedAtEnd(await createPeer({ dataDir }));
    await (await openQueue(peer, "invoice"))[action]();
    await peer.drain();
  }

  await control("pause");
  const one = await startReplica("one", { HEARSAY_DATA_DIR: dataDir });
  const result = await order(one, "ann");
  expect(result).toMatch(/^201 /);
  one.child.kill("SIGKILL");
  await once(one.child, "exit");

  await control("resume");
  const two = await startReplica("two", { HEARSAY_DATA_DIR: dataDir });
  await expect.poll(() => invoicesOf(two)).toEqual([result.slice(4)]);
  await stop(two);
});
