import { once } from "node:events";
import { linkSync, mkdirSync, realpathSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { createServer } from "node:net";
import { join } from "node:path";
import { expect, test } from "vitest";
import { removeOrphans, removeProcess } from "../../src/storage/data-directory/processes.js";
import { socketNameOf } from "../../src/storage/data-directory/sockets.js";
import { tempFolder } from "../support/cleanup.js";

test.each([
  ["removing", (folder: string) => removeProcess(folder, "dead")],
  ["examining", removeOrphans],
])("after %s the socket of a killed process, Node.js still resolves linked modules", async (_, cleanUp) => {
  const folder = realpathSync(tempFolder());
  const at = (name: string) => join(folder, name);
  const server = createServer().listen(at("live"));
  await once(server, "listening");
  linkSync(at("live"), at(socketNameOf("dead")));
  await once(server.close(), "close");
  mkdirSync(at("store"));
  for (const name of ["app.js", "store/index.js"]) writeFileSync(at(name), "");
  symlinkSync("store", at("linked"));
  const { resolve } = createRequire(at("app.js"));
  // The bug needs a folder in the loader's cache.
  resolve("./app.js");
  cleanUp(folder);
  expect(resolve("./linked/index.js")).toBe(at("store/index.js"));
});
