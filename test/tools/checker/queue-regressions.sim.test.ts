/** Shrunk plans with a queue that have violated a guarantee. Each file is named after what must hold. */
import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { simulateQueue } from "../../../tools/checker/queues/simulate.ts";

const folder = new URL("queue-regressions/", import.meta.url);

test.each(readdirSync(folder))("%s", async (name) => {
  const { violations } = await simulateQueue(JSON.parse(readFileSync(new URL(name, folder), "utf8")));
  expect(violations).toEqual([]);
});
