/** The data directories and the export that `write-shop.ts` has let each release write, and the secret of its user. */
import { execFile } from "node:child_process";
import { chmodSync, cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, onTestFinished, test } from "vitest";
import { openKeys } from "../../src/durable/keys/index.ts";
import type { Peer, PeerOptions } from "../../src/index.ts";
import { userSecret } from "../../src/peer/storage/user-secret.ts";
import { releasesSince } from "../../tools/build/release.ts";
import { startTestPeer } from "../support/api/loopback.ts";
import { tempFolder } from "../support/cleanup.ts";
import { secret } from "./contents.ts";
import { expectSessions, expectShop } from "./expected-shop.ts";
import { restoreDirectory } from "./restore-directory.ts";
import type { Answers } from "./shop-contents.ts";

async function start(options: PeerOptions): Promise<Peer> {
  const peer = await startTestPeer({ network: "shop", listen: { host: "127.0.0.1" }, maxPauseMs: 60_000, ...options });
  const troubles: string[] = [];
  peer.on("storage", ({ message }) => troubles.push(message));
  onTestFinished(() => expect(troubles).toEqual([]));
  return peer;
}

const answersIn = (folder: string): Answers => JSON.parse(readFileSync(join(folder, "answers.json"), "utf8"));

describe.each(releasesSince("2.0").map(({ version }) => version))("the shop of release %s", (version) => {
  const alone = `test/released/${version}/shop-alone`;
  const three = `test/released/${version}/shop-of-three`;

  test("has everything in its one directory", async () => {
    await expectShop(await start({ dataDir: restoreDirectory(`${alone}/a`) }), answersIn(alone));
  });

  test("still has everything after this version has opened and closed that directory", async () => {
    const dataDir = restoreDirectory(`${alone}/a`);
    const first = await start({ dataDir });
    await (await openKeys(first, "sessions")).get("last");
    await first.close();
    await expectShop(await start({ dataDir }), answersIn(alone));
  });

  test.each(["a b c", "c a", "b c"])("has everything in the directories %s of three", async (names) => {
    const contact = await start({ secret });
    const peers: Peer[] = [];
    for (const name of names.split(" "))
      peers.push(await start({ secret, peers: [contact.address], dataDir: restoreDirectory(`${three}/${name}`) }));
    await expectShop(peers[0]!, answersIn(three));
  });

  test("does not answer from the outdated directory alone", async () => {
    const contact = await start({ secret });
    const peer = await start({ secret, peers: [contact.address], dataDir: restoreDirectory(`${three}/c`) });
    const sessions = await openKeys(peer, "sessions");
    await expect(sessions.get("deleted last", { waitMs: 2_000 })).rejects.toMatchObject({ code: "timeout" });
  });

  test("has an export from which its keys are imported with their times to live", async () => {
    const dataDir = tempFolder();
    const peer = await start({ dataDir });
    const words = ["keys", "import", "sessions", `${alone}/sessions.jsonl`, "--data-dir", dataDir, "--network", "shop"];
    await promisify(execFile)(process.execPath, ["lib/cli/main.js", ...words]);
    await expectSessions(await openKeys(peer, "sessions"));
  });

  test.skipIf(process.platform === "win32")("has generated a secret for its user that is still used", async () => {
    const folder = tempFolder();
    cpSync(`test/released/${version}/user`, folder, { recursive: true });
    // Git does not keep the mode.
    chmodSync(folder, 0o700);
    const stored = readFileSync(join(folder, "secret"), "utf8").trim();
    expect(await userSecret(undefined, () => folder)).toEqual({ secret: stored });
  });
});
