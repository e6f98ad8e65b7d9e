import { spawnSync } from "node:child_process";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { tempFolder } from "../support/cleanup.js";

function run(program: string, ...words: string[]) {
  const { status, stdout, stderr } = spawnSync(process.execPath, [program, ...words], { encoding: "utf8" });
  return { status, stdout, stderr };
}

test("in a clone, sim experiment prints what the lab prints", () => {
  const words = ["demers", "--peers", "50", "--json", "--runs", "1", "--random-seed", "2"];
  const result = run("lib/cli/main.js", "sim", "experiment", ...words);
  expect(result.stdout).toContain('"peers":50');
  const { status, stdout } = run("dist/lab/main.js", ...words);
  expect(result).toMatchObject({ status, stdout });
  expect(status).toBe(0);
});

test("without the lab, sim experiment says where it is", () => {
  const folder = tempFolder();
  for (const name of ["lib", "package.json"]) cpSync(name, join(folder, name), { recursive: true });
  const result = run(join(folder, "lib/cli/main.js"), "sim", "experiment", "demers");
  expect(result).toMatchObject({ status: 2, stderr: expect.stringContaining("in a clone of Hearsay") });
});
