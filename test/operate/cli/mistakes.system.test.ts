/** A mistyped seed list or data directory opens no port to other machines, and creates nothing. */
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { parseAddress } from "../../../src/protocol/core/model/address.ts";
import { ClassicPeer } from "../../../src/runtime/classic-peer.ts";
import { startTestPeer } from "../../support/api/loopback.ts";
import { closedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { freePort } from "../../support/ports.ts";
import { until, Workshop } from "./running.ts";

describe("a seed list", () => {
  test.each([
    ["seed 0", {}],
    ["seed 0", { HEARSAY_DATA_DIR: "data" }],
    ["seed --port 0", {}],
    ["peer", {}],
    ["peer 0 --dialect classic", {}],
    ["up --config config.txt --overlay links.dot", {}],
    ["peers", {}],
    ["publish news tea", {}],
    ["queue list", {}],
  ])("with a bad line stops hearsay %s, whose variables are %j", async (command, env) => {
    const place = new Workshop();
    writeFileSync(join(place.folder, "config.txt"), "127.0.0.1:5001\n127.0.0.1;50O2\n");
    const { code, stderr } = await place.run(command.split(" "), "", env).result();
    expect([code, stderr]).toEqual([5, expect.stringContaining('config.txt:2: "127.0.0.1;50O2"')]);
    expect(readdirSync(place.folder)).toEqual(["config.txt"]);
  });

  test("that is missing keeps a seed on loopback, which says how to open it", async () => {
    const seed = new Workshop().run(["seed", "0"], "");
    await until(() => seed.stderr().includes("can reach"), "it says who can reach it", seed);
    expect(seed.stderr()).toMatch(/^Only this machine can reach it, because it has no seed list.* --host 0\.0\.0\.0$/m);
  });
});

test("an empty host keeps a classic peer and the peer of a directory on loopback", async () => {
  const seeds = [parseAddress(`127.0.0.1:${await freePort()}`)!];
  expect(closedAtEnd(await ClassicPeer.start({ port: 0, host: "", seeds })).host).toBe("127.0.0.1");
  expect((await startTestPeer({ dataDir: tempFolder(), listen: { host: "" } })).address).toMatch(/^127\.0\.0\.1:/);
});

describe("a missing data directory", () => {
  test.each([
    "queue add mail tea",
    "keys set app limit 1",
    "publish news tea",
    "subscribe news",
    "set flags beta on",
    "queue pause mail",
    "queue export mail mail.jsonl",
    "keys delete app limit",
  ])("is an error of hearsay %s, as a flag and as a variable", async (command) => {
    const place = new Workshop();
    const words = command.split(" ");
    const runs = [place.run([...words, "--data-dir", "shpo"]), place.run(words, "", { HEARSAY_DATA_DIR: "shpo" })];
    for (const { code, stderr } of await Promise.all(runs.map((run) => run.result())))
      expect([code, stderr]).toEqual([2, expect.stringContaining("there is no data directory shpo")]);
    expect(readdirSync(place.folder)).toEqual([]);
  });

  test.each(["queue add mail tea", "keys set app limit 1"])(
    "is the step that the error of %s names",
    async (command) => {
      const place = new Workshop();
      const run = () => place.run([...command.split(" "), "--data-dir", "shop"]).result();
      expect(await run()).toMatchObject({ code: 2, stderr: expect.stringContaining("mkdir") });
      mkdirSync(join(place.folder, "shop"));
      expect(await run()).toMatchObject({ code: 0, stderr: expect.stringContaining("Created the data directory") });
    },
  );

  test("is not created by an import of a file that is no export", async () => {
    const place = new Workshop();
    const words = ["queue", "import", "mail", "--data-dir", "shop", "--network", "shop"];
    expect(await place.run(words, "id,text\n").exit()).toBe(2);
    expect(readdirSync(place.folder)).toEqual([]);
  });

  test.each(["peer", "queue replica mail"])("is created by hearsay %s, which says so", async (command) => {
    const place = new Workshop();
    const dataDir = join(place.folder, "shop");
    const server = place.run([...command.split(" "), "--data-dir", dataDir, "--network", "shop"]);
    const line = `Created the data directory ${dataDir} for the network "shop"\n`;
    await until(() => server.stderr().includes(line), "it says so", server);
    expect(readdirSync(dataDir)).toContain("hearsay.json");
  });

  test("is logged by the peer that creates it, and not by the next", async () => {
    const dataDir = join(tempFolder(), "shop");
    const lines: string[] = [];
    const logger = { ...console, info: (line: string) => void lines.push(line) };
    await startTestPeer({ dataDir, logger });
    await startTestPeer({ dataDir, logger });
    expect(lines.filter((line) => line.includes("Created"))).toEqual([expect.stringContaining(dataDir)]);
  });
});
