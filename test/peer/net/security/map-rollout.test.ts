import { expect, onTestFinished, test } from "vitest";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { createSecret } from "../../../../src/peer/net/security/secret.ts";
import { createPeer } from "../../../../src/runtime/create-peer.ts";

test("map values survive the rollout of a network's first secret, whichever step wrote them", async () => {
  const secret = createSecret();
  const peers: Peer[] = [];
  onTestFinished(async () => void (await Promise.all(peers.map((peer) => peer.close()))));
  const written: string[] = [];
  for (const step of [{ insecure: true }, { secret, insecure: true }, { secret }]) {
    for (const place of [0, 1]) {
      await peers[place]?.close();
      const others = peers.filter((_peer, other) => other !== place).map(({ address }) => address);
      peers[place] = await createPeer({ ...step, listen: { host: "127.0.0.1" }, peers: others });
      const settings = peers[place].latest("settings");
      await settings.ready();
      expect(new Set(settings.entries().map(({ key }) => key))).toEqual(new Set(written));
      for (const peer of peers) {
        written.push(`key ${written.length}`);
        peer.latest("settings").set(written.at(-1)!, "");
        if (peers.length > 1) await peer.latest("settings").flush();
      }
    }
  }
});
