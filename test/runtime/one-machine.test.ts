/** What a real peer knows about the machines of its network, which decides whether its elections need a lock. */
import { expect, test } from "vitest";
import { createPeer, type Peer, type PeerOptions } from "../../src/index.ts";
import { type ExtensionHooks, extensionKey } from "../../src/peer/api/extension.ts";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import { settingsOf } from "../../src/runtime/peer-options.ts";
import { closedAtEnd, tempFolder } from "../support/cleanup.ts";

const secret = createSecret();
const listen = "127.0.0.1";

test.each<[string, PeerOptions, boolean]>([
  ["no options", {}, true],
  ["a secret, on loopback", { secret, listen, seeds: ["localhost:5001"] }, true],
  ["a lone data directory on all interfaces", { secret, dataDir: "data" }, true],
  ["a secret, on all interfaces", { secret }, false],
  ["loopback, and a contact elsewhere", { secret, listen, peers: ["192.0.2.1:7946"] }, false],
  ["loopback, and another advertised address", { secret, listen, advertise: "192.0.2.1" }, false],
  ["a data directory with peers", { secret, dataDir: "data", peers: ["192.0.2.1:7946"] }, false],
])("a peer with %s is on one machine or not", (_what, options, isOnOneMachine) => {
  expect(settingsOf(options).isOnOneMachine).toBe(isOnOneMachine);
});

test("a peer knows from its start whether its network has a data directory, and sees no tag for it", async () => {
  const listsDirectory = (peer: Peer): boolean =>
    (Reflect.get(peer, extensionKey) as ExtensionHooks).schedule.runner.call(
      ({ inspection }) => inspection.listsDataDirectory,
    );
  const stored = closedAtEnd(await createPeer({ secret, listen, dataDir: tempFolder() }));
  stored.setTags({ role: "store" });
  const joined = closedAtEnd(await createPeer({ secret, listen, peers: [stored.address] }));
  const apart = closedAtEnd(await createPeer({ secret, listen }));
  expect([listsDirectory(joined), listsDirectory(apart)]).toEqual([true, false]);
  expect(joined.peers({ where: { isSelf: false } }).map(({ tags }) => tags)).toEqual([{ role: "store" }]);
});
