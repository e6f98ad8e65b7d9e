/** What the explorer makes of violations, with a thread that returns given ones. `explore.system.test.ts` runs real plans. */
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { Explorer } from "../../../tools/checker/explore/explorer.js";
import { targets } from "../../../tools/checker/explore/targets.js";
import { closedAtEnd, tempFolder } from "../../support/cleanup.js";

const known = { promise: "no idle worker", message: "old", lines: [], knownCause: "a frozen worker" };
const news = { promise: "no idle worker", message: "new", lines: [] };

async function explore(violations: object[]) {
  const script = join(tempFolder(), "thread.mjs");
  writeFileSync(
    script,
    `import { parentPort } from "node:worker_threads";
    parentPort.on("message", () => parentPort.postMessage(${JSON.stringify({ violations })}));`,
  );
  const [out, progress] = [tempFolder(), []];
  const scripts = new Map([[targets.queues.thread, script]]);
  const explorer = closedAtEnd(new Explorer({ scripts, out, shrinkMs: 0, progress: (line) => progress.push(line) }));
  return { failure: await explorer.explore("queues", 1), saved: readdirSync(out), progress };
}

test("a run whose violations all have a known cause is named, but is no failure", async () => {
  expect(await explore([known, known])).toEqual({
    failure: undefined,
    saved: [],
    progress: ["queues 1 has a known failure: a frozen worker"],
  });
});

test("a known violation does not hide another one of the same run", async () => {
  const { failure, saved } = await explore([known, news]);
  expect([failure?.message, saved.toSorted()]).toEqual(["new", ["queues-1.json", "queues-1.txt"]]);
});
