/** The retiring data directory with a tombstone that `write-retired.ts` has let each release write. */
import { copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { DiskOldFolder } from "../../src/durable/migration/old-folder.ts";
import { openQueue, reinstateDirectory } from "../../src/durable/queue/index.ts";
import { releasesSince } from "../../tools/build/release.ts";
import { startTestPeer } from "../support/api/loopback.ts";
import { restoreDirectory } from "./restore-directory.ts";

describe.each(releasesSince("1.0").map(({ version }) => version))("the retiring directory of release %s", (version) => {
  const stored = `test/released/${version}/retired`;
  const start = (dataDir: string) => startTestPeer({ dataDir, network: "shop", listen: { host: "127.0.0.1" } });

  test("keeps its job, and stays retiring until that is undone", async () => {
    const peer = await start(restoreDirectory(stored));
    const mail = await openQueue(peer, "mail");
    expect(await mail.count("waiting")).toBe(1);
    expect((await mail.status()).replicas).toMatchObject([{ isRetiring: true }]);
    expect(await reinstateDirectory(peer)).toBe(true);
    expect((await mail.status()).replicas[0]!.isRetiring).toBeUndefined();
  });

  test("has a tombstone, whose file the upgrade keeps unchanged", async () => {
    expect(new DiskOldFolder(stored).tombstones()).toMatchObject([{ name: "trial", position: expect.any(Number) }]);
    const dataDir = restoreDirectory(stored);
    await (await openQueue(await start(dataDir), "mail")).counts();
    const kept = readFileSync(join(dataDir, "hearsay.old", "hearsay.obliterated"));
    expect(kept).toEqual(readFileSync(`${stored}/hearsay.obliterated`));
  });

  test("sets aside a backup from before that deletion", async () => {
    const dataDir = restoreDirectory(stored);
    copyFileSync(`${stored}/trial.backup`, join(dataDir, "trial.queue"));
    const peer = await start(dataDir);
    const codes: unknown[] = [];
    peer.on("storage", ({ code }) => codes.push(code));
    expect(await (await openQueue(peer, "trial")).count("waiting")).toBe(0);
    await expect.poll(() => codes).toEqual(["file-set-aside"]);
    expect(readFileSync(join(dataDir, "hearsay.old", "trial.queue")).includes("deleted")).toBe(true);
  });
});
