/** Real processes whose data directory is deleted, and real files whose bytes are flipped. */
import { cpSync, existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openKeys } from "../../../../src/durable/keys/index.ts";
import { createPeer } from "../../../../src/index.ts";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { Workshop } from "../../../operate/cli/running.ts";
import { until } from "../../../support/patience.ts";

function writers(names: string[]) {
  const workshop = new Workshop(undefined, join(import.meta.dirname, "writer-program.ts"));
  const dataDir = join(workshop.folder, "data");
  const all = names.map((name) => workshop.run([dataDir, name]));
  const linesOf = (one: (typeof all)[number]) => one.stdout().split("\n").slice(0, -1);
  return {
    dataDir,
    /** Waits until each process has written this many more keys. */
    async writeMore(count: number) {
      const before = all.map((one) => linesOf(one).length);
      await until(
        () => all.every((one, at) => linesOf(one).length > before[at]! + count),
        () => all.map((one) => one.stderr()).join(),
      );
    },
    /** @returns what the processes have printed */
    async kill() {
      for (const { child } of all) child.kill("SIGKILL");
      await Promise.all(all.map((one) => one.exit()));
      const { keys = [], codes = [] } = Object.groupBy(all.flatMap(linesOf), (line) =>
        line.includes("/") ? "keys" : "codes",
      );
      return { keys, codes };
    },
  };
}

async function contentOf(dataDir: string) {
  const peer = await createPeer({ dataDir });
  const codes: string[] = [];
  peer.on("storage", ({ code }) => codes.push(code));
  peer.on("queue-trouble", () => {});
  try {
    const entries = [];
    for (const store of ["app", "lost+found/1"])
      entries.push(...(await Array.fromAsync((await openKeys(peer, store)).list())));
    return { values: new Map(entries.map(({ key, value }) => [key, value])), codes };
  } finally {
    await peer.close();
  }
}

const removals: [string, (dataDir: string) => void][] = [
  ["is deleted", (dataDir) => rmSync(dataDir, { recursive: true, force: true, maxRetries: 10 })],
  ["is moved away", (dataDir) => renameSync(dataDir, `${dataDir}.old`)],
  ["loses its database", (dataDir) => rmSync(join(dataDir, "hearsay.db"))],
];

test
  .skipIf(process.platform === "win32")
  .each(removals.flatMap(([how, remove]) => [1, 3].map((count) => ({ how, count, remove }))))(
  "a directory of $count processes that $how is written again with every confirmed key",
  async ({ count, remove }) => {
    const { dataDir, writeMore, kill } = writers(["a", "b", "c"].slice(0, count));
    await writeMore(30);
    remove(dataDir);
    await until(() => existsSync(join(dataDir, "hearsay.db")), "the database is back");
    await writeMore(30);
    const printed = await kill();
    const { values, codes } = await contentOf(dataDir);
    expect(printed.keys.filter((key) => !values.has(key))).toEqual([]);
    expect([...printed.codes, ...codes].filter((code) => code !== "directory-deleted")).toEqual([]);
  },
);

test("wherever bytes of a killed process's files are flipped, most keys are kept, and no value is wrong", async () => {
  const { dataDir, writeMore, kill } = writers(["a"]);
  await writeMore(1_000);
  const { keys } = await kill();
  const random = seededRandom(149);
  let reports = 0;
  for (const [round, pattern] of [/\.db$/, /\.raft$/, /-wal$|\.raft$/, /\.db/, /\.db|\.raft$/].entries()) {
    const copy = `${dataDir}${round}`;
    cpSync(dataDir, copy, { recursive: true, filter: (path) => !/processes|holder/.test(path.slice(dataDir.length)) });
    for (const name of readdirSync(copy).filter((one) => pattern.test(one))) {
      const bytes = readFileSync(join(copy, name));
      for (let flips = 0; flips < 8 && bytes.length > 0; flips++) bytes[random.below(bytes.length)]! ^= 0xff;
      // No test of a database's header is left to chance.
      if (round === 3 && name.endsWith(".db")) bytes.fill(0, 0, 100);
      writeFileSync(join(copy, name), bytes);
    }
    const { values, codes } = await contentOf(copy);
    expect(new Set(values.values()), `round ${round}`).toEqual(new Set(["x".repeat(6_000)]));
    expect(values.size, `round ${round}`).toBeGreaterThan(0.9 * keys.length);
    reports += Number(codes.includes("file-damaged"));
  }
  expect(reports).toBeGreaterThan(2);
});
