/** A seed sends its whole list, in order of arrival, exactly as long as that fits. */
import { expect, test } from "vitest";
import { seededRandom } from "../../../src/protocol/core/random.ts";
import { Registry } from "../../../src/protocol/seed/registry.ts";
import { idOf } from "../../support/numbered.ts";
import { peerAddress } from "./registering-peers.ts";

const peers = Array.from({ length: 20 }, (_none, index) => peerAddress(index));
const visitor = { id: idOf(100), address: peerAddress(100) };
const asker = peers.at(-1)!;

test.each<[string, (registry: Registry) => unknown]>([
  ["renewals", (registry) => registry.register(0, asker)],
  [
    "a removal",
    (registry) => {
      registry.register(0, visitor.address);
      registry.remove(visitor.address);
    },
  ],
  ["the removal of an unknown address", (registry) => registry.remove(visitor.address)],
  [
    "a native peer has moved and left",
    (registry) => {
      registry.registerNative(0, visitor, 1);
      registry.registerNative(0, { ...visitor, address: peerAddress(5_000) }, 2);
      registry.removeNative(visitor.id, 2);
    },
  ],
])("after %s, a list that just fits is whole, and one byte less makes it a sample", (_what, change) => {
  const registry = new Registry(1_000);
  for (const peer of peers) registry.register(0, peer);
  change(registry);
  const bytes = peers.join(",").length;
  expect(registry.listFor(asker, bytes, seededRandom(1))).toEqual(peers);
  expect(registry.listFor(asker, bytes - 1, seededRandom(1))).toHaveLength(peers.length - 1);
});
