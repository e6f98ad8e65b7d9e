/** Upgrades from the last release. Only CI insists on a history that has it. */
import { pathToFileURL } from "node:url";
import { describe, expect, test } from "vitest";
import * as today from "../../src/index.ts";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import { buildRelease, hasRelease, lastRelease } from "../../tools/build/release.ts";
import { closedAtEnd, tempFolder } from "../support/cleanup.ts";
import { handOverLargeMap, upgradeAndRollBack } from "./upgrade-scenarios.ts";

describe.runIf(process.env.CI || hasRelease(lastRelease))(`release ${lastRelease.version} and this version`, () => {
  // The smoke tests have the case with seeds.
  test("share all features through an upgrade and back, without seeds", () => upgradeAndRollBack({ hasSeeds: false }));

  test("hand over a map that is larger than a link's queue, both ways", () => handOverLargeMap());

  test("stay one network if peers without a secret get one with insecure, and then drop insecure, and back", async () => {
    const old: typeof today = await import(pathToFileURL(await buildRelease(lastRelease, tempFolder())).href);
    const encrypted = { listen: { host: "127.0.0.1" }, secret: createSecret() };
    const startPlain = (peers: string[]) => old.createPeer({ listen: encrypted.listen, insecure: true, peers });
    const startLenient = (peers: string[]) => today.createPeer({ ...encrypted, insecure: true, peers });
    const startStrict = (peers: string[]) => today.createPeer({ ...encrypted, peers });
    const peers: today.Peer[] = [];
    for (const start of [startPlain, startLenient, startStrict, startLenient, startPlain]) {
      for (let restart = 0; restart < 3; restart++) {
        if (peers.length === 3) await peers.shift()!.drain();
        const peer = closedAtEnd(await start(peers.map(({ address }) => address)));
        peer.answer(peer.id, () => "here");
        peers.push(peer);
        for (const caller of peers) {
          for (const { id } of peers) {
            await expect.poll(() => caller.findPeers({ answers: id })).toHaveLength(1);
            expect((await caller.request(id, "")).text()).toBe("here");
          }
        }
      }
    }
  });
});
