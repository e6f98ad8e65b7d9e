import { once } from "node:events";
import { linkSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { createServer } from "node:net";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ProcessList } from "../../src/peer/storage/data-directory/processes.ts";
import { socketNameOf } from "../../src/peer/storage/data-directory/sockets.ts";
import { tempFolder } from "../support/cleanup.ts";

test.skipIf(process.platform === "win32").each([
  ["removing", (list: ProcessList) => list.remove("dead")],
  ["examining", (list: ProcessList) => list.removeOrphans()],
])("after %s the socket of a killed process, Node.js still resolves linked modules", async (_, cleanUp) => {
  const list = new ProcessList(tempFolder());
  mkdirSync(list.folder);
  const at = (name: string) => join(list.directory, name);
  const server = createServer().listen(at("live"));
  await once(server, "listening");
  linkSync(at("live"), join(list.folder, socketNameOf("dead")));
  await once(server.close(), "close");
  mkdirSync(at("store"));
  for (const name of ["app.js", "store/index.js"]) writeFileSync(at(name), "");
  symlinkSync("store", at("linked"));
  const { resolve } = createRequire(at("app.js"));
  // The bug needs a folder in the loader's cache.
  resolve("./app.js");
  cleanUp(list);
  expect(resolve("./linked/index.js")).toBe(at("store/index.js"));
});
