import { execFile } from "node:child_process";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { tempFolder } from "../support/cleanup.js";

test("a copy of the package without its dependencies warns that it stores no queues", async () => {
  const cwd = tempFolder();
  for (const part of ["lib", "package.json"]) cpSync(part, join(cwd, part), { recursive: true });
  const program = 'import { createPeer } from "hearsay"; await (await createPeer({ dataDir: "data" })).close();';
  const { stderr } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program], { cwd });
  expect(stderr).toContain("the package croner can't be loaded");
});
