/**
 * The adapters in real processes with a secret: with other versions of their libraries, and together with the last release.
 */
import { fork } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { build } from "rolldown";
import { describe, expect, test } from "vitest";
import { sourceIn } from "../../../tools/build/layers.ts";
import { isPackage } from "../../../tools/build/packages.ts";
import { buildRelease, hasRelease, lastRelease } from "../../../tools/build/release.ts";
import { killedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { runToEnd } from "../../support/exit-codes.ts";
import { until } from "../../support/patience.ts";
import { libraryNames } from "./libraries.ts";
import type { Order } from "./program.ts";

const folderOf = (versions: string): string => `test/integrations/adapters/versions/${versions}`;
const isCi = process.env.CI === "true";

function isInstalled(versions: string): boolean {
  if (isCi || existsSync(`${folderOf(versions)}/node_modules`)) return true;
  console.warn(`A test of the adapters is skipped. It needs: npm ci --ignore-scripts --prefix ${folderOf(versions)}`);
  return false;
}

/** Bundles a module into a folder, where it finds that folder's packages first. It takes src/ from `checkout`. */
async function bundle(input: string, folder: string, checkout = resolve(".")): Promise<string> {
  const file = join(folder, "dist/program.mjs");
  const resolveId = (id: string) => sourceIn(checkout, id);
  const plugins = [{ name: "sources", resolveId }];
  await build({ input, platform: "node", external: isPackage, plugins, output: { file } });
  return file;
}

const program = "test/integrations/adapters/program.ts";

/** Starts two programs. Each must hear all that the other one sends, and each run of their task takes place once. */
async function expectTogether(files: readonly [string, string]): Promise<void> {
  const env = { ...process.env, HEARSAY_SECRET: randomBytes(32).toString("base64url") };
  const start = async (file: string, ...args: string[]) => {
    const lines: string[] = [];
    const child = killedAtEnd(fork(file, args, { env, execArgv: [] }));
    child.on("message", (line: string) => lines.push(line));
    const after = (word: string) => lines.flatMap((line) => (line.startsWith(word) ? [line.slice(word.length)] : []));
    await until(() => after("address ").length > 0 || child.exitCode !== null, `${file} starts`);
    expect(child.exitCode).toBeNull();
    return { after, order: (order: Order) => child.send(order) };
  };
  const one = await start(files[0], "one");
  const other = await start(files[1], "other", ...one.after("address "));

  for (const [name, from, to] of [
    ["one", one, other],
    ["other", other, one],
  ] as const) {
    for (const library of libraryNames) {
      // Moleculer's nodes find each other a moment after their start.
      const greet = () => !from.order({ library, label: `hello-${name}`, bytes: 0 });
      await until(() => to.after(`heard ${library} hello-${name}`).length > 0 || greet(), `${library} greets`);
      // Around the size of a part.
      for (const bytes of [100, 899_990, 1_000_000, ...(library === "nestjs" ? [] : [2_000_000])]) {
        from.order({ library, label: `${name}-${bytes}`, bytes });
      }
      from.order({ library, label: `${name}-end`, bytes: 0 });
      const has = (who: typeof one, word: string) => who.after(`${word} ${library} ${name}-end`).length > 0;
      await until(() => has(to, "heard") && has(from, "sent"), `${library} delivers`);
      expect(to.after(`heard ${library} ${name}-`)).toEqual(from.after(`sent ${library} ${name}-`));
    }
    from.order("request");
    await expect.poll(() => from.after("sockets ")).toEqual(["2"]);
    await expect.poll(() => from.after("replies ")).toEqual(["1,2,3"]);
  }

  // Decisions wait behind large messages, and after half a period a task may run twice: see its page.
  const calmAt = Date.now();
  const shared = () =>
    other.after("run ").flatMap((line) => {
      const [time, outcome] = line.split(" ");
      const [ofOne] = one.after(`run ${time} `);
      return ofOne === undefined || Number(time) < calmAt ? [] : [[outcome, ofOne].sort().join()];
    });
  await until(() => shared().length > 0, "both processes ask for the same run");
  expect(new Set(shared())).toEqual(new Set(["not-elected,ran"]));
  expect([...one.after("warning "), ...other.after("warning ")]).toEqual([]);
}

describe("other versions of the libraries", () => {
  test.runIf(isInstalled("oldest"))("the oldest supported ones work", async () => {
    const file = await bundle(program, folderOf("oldest"));
    await expectTogether([file, file]);
  });

  test("the newest ones work", async () => {
    const file = await bundle(program, folderOf("newest"));
    await expectTogether([file, file]);
  });

  test.runIf(isInstalled("unsupported")).each([
    ["socket.io", "", "Error: hearsay/socket.io needs socket.io 4.6 and socket.io-adapter 2.5.4, or newer"],
    ["node-cron", "new adapter.HearsayRunCoordinator()", "Error: hearsay/node-cron needs node-cron 4.4.1 or newer"],
    ["crossws", "adapter.hearsay({})", "HearsayWarning: hearsay/crossws needs crossws 0.4.7 or newer"],
  ])("with a %s that is too old, the startup error names the required version", async (library, start, words) => {
    const file = await bundle(`src/integrations/adapters/${library}.ts`, folderOf("unsupported"));
    const code = `const adapter = await import("./${file}"); ${start}`;
    const result = await runToEnd(process.execPath, ["--input-type=module", "-e", code]);
    const isWarning = words.startsWith("HearsayWarning");
    expect(result).toMatchObject({ code: isWarning ? 0 : 1, stderr: expect.stringContaining(words) });
  });
});

test.runIf(isCi || hasRelease(lastRelease))("the adapters work with those of the last release, both ways", async () => {
  const unpacked = tempFolder();
  await buildRelease(lastRelease, unpacked);
  const old = await bundle(program, folderOf("release"), unpacked);
  await expectTogether([old, await bundle(program, folderOf("current"))]);
});
