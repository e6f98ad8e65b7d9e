/** The `latest` maps of a data directory, in real processes. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath, pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { buildRelease, hasRelease, lastRelease } from "../../tools/build/release.ts";
import { Workshop } from "../operate/cli/running.ts";
import { killedAtEnd, tempFolder } from "../support/cleanup.ts";

const program = fileURLToPath(new URL("./maps-program.mjs", import.meta.url));

/** @param release - the path of a release's `index.js`. Default: this version */
function start(dataDir: string, release?: string) {
  const libraries =
    release === undefined
      ? ["hearsay", "hearsay/queue"]
      : [release, join(release, "../queue.js")].map((path) => pathToFileURL(path).href);
  const child = killedAtEnd(
    spawn(process.execPath, [program, dataDir, ...libraries], { stdio: ["pipe", "pipe", "inherit"] }),
  );
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const exited = once(child, "exit");
  return {
    child,
    async call(...command: (string | null)[]): Promise<unknown> {
      child.stdin.write(`${JSON.stringify(command)}\n`);
      return JSON.parse((await lines.next()).value);
    },
    async drain(): Promise<void> {
      child.stdin.end();
      expect(await exited).toEqual([0, null]);
    },
    async kill(): Promise<void> {
      child.kill("SIGKILL");
      await exited;
    },
  };
}

function filesOf(dataDir: string): Record<string, Buffer> {
  const folder = join(dataDir, "hearsay.maps");
  return Object.fromEntries(readdirSync(folder).map((name) => [name, readFileSync(join(folder, name))]));
}

test("a process flushes while the other is stalled, and that one does not undo it when it continues", async () => {
  const dataDir = tempFolder();
  const [first, second] = [start(dataDir), start(dataDir)];
  await first.call("set", "checkout", "on");
  await first.call("set", "banner", "sale");
  await expect.poll(() => second.call("read")).toEqual({ checkout: "on", banner: "sale" });
  first.child.kill("SIGSTOP");
  await second.call("set", "checkout", "off");
  await second.call("set", "banner", null);
  await second.kill();
  first.child.kill("SIGCONT");
  await first.call("set", "theme", "red");
  await first.kill();
  expect(await start(dataDir).call("read")).toEqual({ checkout: "off", theme: "red" });
});

test("the CLI reads and changes a map whether or not the application runs, and reading changes no map file", async () => {
  const workshop = new Workshop();
  const dataDir = join(workshop.folder, "data");
  const hearsay = (...words: string[]) => workshop.run([...words, "--data-dir", dataDir]).result();
  const app = start(dataDir);
  await app.call("set", "banner", "sale");
  await hearsay("set", "unopened", "checkout", "off");
  await app.kill();
  const before = filesOf(dataDir);
  expect((await hearsay("get", "unopened", "checkout")).stdout).toBe("off\n");
  expect(filesOf(dataDir)).toEqual(before);
  await hearsay("set", "settings", "theme", "red");
  await hearsay("set", "settings", "banner", "--delete");
  expect((await hearsay("get", "settings", "banner")).code).toBe(1);
  expect(await start(dataDir).call("read")).toEqual({ theme: "red" });
});

test.runIf(process.env.CI || hasRelease(lastRelease))(
  "maps are shared with the last release while an upgrade waits, and outlast it together with the jobs",
  async () => {
    const old = await buildRelease(lastRelease, tempFolder());
    const dataDir = tempFolder();
    const before = start(dataDir, old);
    await before.call("set", "checkout", "off");
    await before.call("add", "before");

    const early = start(dataDir);
    expect(await early.call("read")).toEqual({ checkout: "off" });
    await early.call("set", "banner", "sale");
    await early.kill();
    await before.kill();
    const rolledBack = start(dataDir, old);
    expect(await rolledBack.call("read")).toEqual({ checkout: "off", banner: "sale" });
    await rolledBack.call("set", "theme", "red");
    await rolledBack.call("add", "rolled back");
    await rolledBack.drain();

    // This process never opens the map.
    const upgraded = start(dataDir);
    await upgraded.call("add", "upgraded");
    await upgraded.drain();
    const last = start(dataDir);
    expect(await last.call("read")).toEqual({ checkout: "off", banner: "sale", theme: "red" });
    for (const key of ["before", "upgraded", "rolled back"]) expect(await last.call("has", key), key).toBe(true);
  },
);
