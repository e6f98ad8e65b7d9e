/** A backup of an earlier release that is put back after its queue was deleted is set aside, and can still be read. */
import { execFile } from "node:child_process";
import { copyFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { openQueue } from "../../src/durable/queue/index.ts";
import { createPeer, type StorageEvent } from "../../src/index.ts";
import { Workshop } from "../operate/cli/running.ts";
import { restoreDirectory } from "../released/restore-directory.ts";
import { closedAtEnd, tempFolder } from "../support/cleanup.ts";

test("the warning's command exports the jobs, and an import restores them while the application runs", async () => {
  const dataDir = restoreDirectory("test/released/2.0/retired");
  copyFileSync(join(dataDir, "trial.backup"), join(dataDir, "trial.queue"));
  const peer = closedAtEnd(await createPeer({ dataDir, network: "shop" }));
  const warnings: StorageEvent[] = [];
  peer.on("storage", (event) => warnings.push(event));
  const trial = await openQueue(peer, "trial");
  expect(await trial.count("waiting")).toBe(0);
  await expect.poll(() => warnings).toMatchObject([{ code: "file-set-aside" }]);

  const { path, message } = warnings[0]!;
  const cwd = tempFolder();
  copyFileSync(path, join(cwd, basename(path)));
  const alias = `hearsay() { "${process.execPath}" "${resolve("lib/cli/main.js")}" "$@" --timeout 60s; }`;
  // The shell has the application's variables.
  const env = { ...process.env, HEARSAY_DATA_DIR: dataDir, HEARSAY_NETWORK: "shop", HEARSAY_PEERS: peer.address };
  const command = message.split("run there: ")[1];
  const { stdout } = await promisify(execFile)("bash", ["-c", `${alias}; ${command}`], { cwd, env });
  const importing = new Workshop().run(
    ["queue", "import", "trial", "--data-dir", dataDir, "--network", "shop"],
    stdout,
  );
  expect(await importing.result()).toMatchObject({ code: 0 });
  expect(await trial.count("waiting")).toBe(1);
});
