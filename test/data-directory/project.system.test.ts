/** A data directory inside an application's project, and what a start prints. */
import { execFile } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { describe, expect, test } from "vitest";
import { openQueue } from "../../src/durable/queue/index.ts";
import { createPeer } from "../../src/index.ts";
import { closedAtEnd, tempFolder } from "../support/cleanup.ts";
import { until } from "../support/patience.ts";

const execute = promisify(execFile);
const imported = (code: string) =>
  code.replace(/"hearsay(\/queue)?"/g, (_all, part = "") =>
    JSON.stringify(pathToFileURL(resolve(`lib${part}/index.js`))),
  );

function run(cwd: string, code: string, variables: object = {}) {
  return execute(process.execPath, ["--input-type=module", "-e", imported(code)], {
    cwd,
    env: { ...process.env, ...variables },
  });
}

/** It starts two peers, so that a repeated warning would show. */
const programWith = (options: string) => `
  import { createPeer } from "hearsay";
  import { openQueue } from "hearsay/queue";
  const [api, worker] = [await createPeer(${options}), await createPeer(${options})];
  await (await openQueue(api, "mail")).add("ann");
  const mail = await openQueue(worker, "mail");
  await new Promise((done) => mail.work(() => done()));
  await worker.drain();
  await api.drain();`;

async function warningsOf(cwd: string, options: string, variables?: object): Promise<string[]> {
  const { stderr } = await run(cwd, programWith(options), variables);
  return stderr.split("\n").filter((line) => line !== "" && !line.includes("--trace-warnings"));
}

describe("a start", () => {
  test("names a directory that it creates from a relative path, and later starts print nothing", async () => {
    const cwd = tempFolder();
    expect(await warningsOf(cwd, '{ dataDir: "data" }')).toEqual([expect.stringContaining(join(cwd, "data"))]);
    const variables = {
      HEARSAY_DATA_DIR: join(cwd, "data"),
      HEARSAY_PORT: "tcp://127.0.0.1:7946",
      HEARSAY_SEEDS_SERVICE_HOST: "127.0.0.1",
      HEARSAY_SERVICE_HOST: "127.0.0.1",
      HEARSAY_SERVICE_PORT: "7946",
      HEARSAY_SERVICE_NAME: "shop",
      HEARSAY_SERVICE_URL: "http://127.0.0.1:9090",
      HEARSAY_COLOR: "red",
      HEARSAY_MAX_PAUSE_MS_OF_WORKERS: "1",
    };
    expect(await run(cwd, programWith('{ dataDir: "data", maxPauseMs: 40000 }'), variables)).toEqual({
      stdout: "",
      stderr: "",
    });
  });

  test("says once that the option overrides the variable, and follows the option", async () => {
    const [dataDir, volume] = [tempFolder(), tempFolder()];
    expect(await warningsOf(dataDir, JSON.stringify({ dataDir }), { HEARSAY_DATA_DIR: volume })).toEqual([
      expect.stringContaining(`overrides HEARSAY_DATA_DIR, so jobs are stored in ${dataDir}, and not in ${volume}`),
    ]);
    expect(readdirSync(volume)).toEqual([]);
  });

  test("names each misspelled variable once, without its value", async () => {
    const cwd = tempFolder();
    const variables = { HEARSAY_DATA_DIR: cwd, HEARSAY_PEER: "hidden", HERSAY_NETWORK: "hidden" };
    expect((await warningsOf(cwd, "", variables)).map((line) => line.split("the variable ")[1]).sort()).toEqual([
      "HEARSAY_PEER: use HEARSAY_PEERS, if that is what you mean",
      "HERSAY_NETWORK: use HEARSAY_NETWORK, if that is what you mean",
    ]);
  });

  test("gives its warnings and the full path to a logger instead", async () => {
    const cwd = tempFolder();
    const { stdout, stderr } = await run(cwd, programWith('{ dataDir: "data", logger: console }'), {
      HEARSAY_SEED: "x",
    });
    expect(stdout).toContain(`with the data directory ${join(cwd, "data")}`);
    expect(stderr.match(/^.*?(?:HEARSAY_SEED|created the data)/gm)).toEqual([
      "hearsay: Hearsay does not read the variable HEARSAY_SEED",
      "hearsay: created the data",
    ]);
  });

  test("leaves the application's .gitignore as it is, and says so", async () => {
    const cwd = tempFolder();
    writeFileSync(join(cwd, ".gitignore"), "uploads\n");
    expect(await warningsOf(cwd, "", { HEARSAY_DATA_DIR: cwd })).toEqual([
      expect.stringContaining("already has a .gitignore"),
    ]);
    expect(readFileSync(join(cwd, ".gitignore"), "utf8")).toBe("uploads\n");
  });
});

test("the README's example stores its jobs in a deployment's volume, and no example overrides it", async () => {
  const [cwd, volume] = [tempFolder(), tempFolder()];
  const blocksOf = (page: string) =>
    Array.from(readFileSync(page, "utf8").matchAll(/^```[jt]s\n(.*?)^```$/gms), ([, code]) => code!);
  expect((await run(cwd, blocksOf("README.md")[0]!, { HEARSAY_DATA_DIR: volume })).stderr).toBe("");
  expect([readdirSync(cwd), existsSync(join(volume, "hearsay.db"))]).toEqual([[], true]);
  const pages = readdirSync("docs", { recursive: true, encoding: "utf8" }).filter((page) => page.endsWith(".md"));
  expect(
    pages.filter((page) =>
      /(?:createPeer|configurePeer|register\w*)\(\{[^}]*dataDir: /.test(blocksOf(join("docs", page)).join()),
    ),
  ).toEqual([]);
});

test("Git sees only the application's files, and no temporary JSON file can trigger nodemon", async () => {
  const cwd = tempFolder();
  const dataDir = join(cwd, "data");
  await (await openQueue(closedAtEnd(await createPeer({ dataDir })), "mail")).add("ann");
  const files = readdirSync(dataDir, { recursive: true, encoding: "utf8" });
  expect(files.filter((file) => file.endsWith(".json") && !/[/\\]\./.test(file))).toEqual(["hearsay.json"]);
  for (const file of ["mail.queue.ts", "users.json"]) writeFileSync(join(dataDir, file), "");
  await execute("git", ["init"], { cwd });
  const { stdout } = await execute("git", ["ls-files", "--others", "--exclude-standard"], { cwd });
  expect(stdout).toBe("data/mail.queue.ts\ndata/users.json\n");
});

test("a process keeps its directory when the release that links to it is pruned, and warnings name it", async () => {
  const [shared, release] = [tempFolder(), join(tempFolder(), "release")];
  mkdirSync(release);
  symlinkSync(shared, join(release, "shared"), "junction");
  const peer = closedAtEnd(await createPeer({ dataDir: join(release, "shared", "data") }));
  const messages: string[] = [];
  for (const type of ["storage", "queue-trouble"] as const) peer.on(type, ({ message }) => messages.push(message));
  rmSync(release, { recursive: true });
  await (await openQueue(peer, "mail")).add("ann");
  await until(() => messages.length > 0, "the warning that the queue has no worker");
  expect(messages).toEqual([expect.stringContaining(`uses the data directory ${join(shared, "data")}`)]);
  expect([existsSync(release), existsSync(join(shared, "data", "hearsay.db"))]).toEqual([false, true]);
});
