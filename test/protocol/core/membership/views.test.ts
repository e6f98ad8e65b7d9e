import { expect, test } from "vitest";
import { peerDefaults } from "../../../../src/protocol/core/config.ts";
import { Views } from "../../../../src/protocol/core/membership/views.ts";
import type { Address } from "../../../../src/protocol/core/model/address.ts";
import { parsePeerId } from "../../../../src/protocol/core/model/identity.ts";
import { seededRandom } from "../../../../src/protocol/core/random.ts";

/** Which IPs the neighbors have that may give way to a new one. */
function expendable(ips: readonly string[], ip: string): string {
  const self = { id: parsePeerId("f".repeat(32))!, address: "10.0.0.2:5000" as Address };
  const views = new Views(self, peerDefaults.overlay, seededRandom(1));
  for (const [index, one] of ips.entries()) {
    const contact = { id: parsePeerId(`${index}`.repeat(32))!, address: "10.0.0.1:5000" as Address };
    views.addNeighbor({ contact, link: index, epoch: 0, since: 0, ip: one, rttMs: 0 });
  }
  return views
    .expendable(ip)
    .map((neighbor) => neighbor.ip)
    .join("");
}

test.each([
  // The neighbors, the newcomer, and the neighbors that may be evicted.
  ["abcde", "x", "abcde"],
  ["abcdx", "x", "abcdx"],
  ["abcxx", "x", "xx"],
  ["abxxx", "x", "xxx"],
  ["abxxx", "c", "xxx"],
  ["abxxx", "a", "xxx"],
  ["aaxxx", "a", "aa"],
  ["abbxx", "c", "abbxx"],
  ["xxxxx", "x", "xxxxx"],
])("among neighbors with the IPs %s, a newcomer with the IP %s evicts one of %s", (ips, ip, expected) => {
  expect(expendable([...ips], ip)).toBe(expected);
});
