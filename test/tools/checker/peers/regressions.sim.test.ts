/** Shrunk plans that have violated a guarantee. Each file is named after what must hold. */
import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { simulatePeers } from "../../../../tools/checker/common/virtual-cluster.ts";

const folder = new URL("regressions/", import.meta.url);

test.each(readdirSync(folder))("%s", async (name) => {
  const { violations } = await simulatePeers(JSON.parse(readFileSync(new URL(name, folder), "utf8")));
  expect(violations).toEqual([]);
});
