import { describe, expect, test } from "vitest";
import { calledFor } from "../../../src/protocol/classic/bridge.ts";
import { type Address, parseAddress } from "../../../src/protocol/core/model/address.ts";
import { sample, seededRandom } from "../../../src/protocol/core/random.ts";

const peers = addresses("10.0.0.", 200);
const targets = addresses("10.9.0.", 100);

describe("the peers that dial a classic peer", () => {
  test("are exactly the requested number if all peers know each other", () => {
    const callers = callersByTarget(() => peers, 2);
    for (const target of targets) expect(callers.get(target)).toHaveLength(2);
  });

  test("are all peers if there are fewer than requested", () => {
    expect(calledFor(peers[0]!, peers.slice(0, 2), targets, 2)).toEqual(targets);
    expect(calledFor(peers[0]!, [], targets, 1)).toEqual(targets);
  });

  test("are spread over all peers, even if their addresses are similar", () => {
    const loads = peers.map((peer) => calledFor(peer, peers, targets, 2).length);
    // 200 calls over 200 peers by chance: five and more fall on one in 270.
    expect(Math.max(...loads)).toBeLessThanOrEqual(7);
  });

  test("still include the assigned ones if each peer knows only a sample of the others", () => {
    const random = seededRandom(1);
    const truly = callersByTarget(() => peers, 2);
    const callers = callersByTarget(() => sample(random, peers, 20), 2);
    let count = 0;
    for (const target of targets) {
      expect(callers.get(target)).toEqual(expect.arrayContaining(truly.get(target)!));
      count += callers.get(target)!.length;
    }
    // Two of the 21 that each knows, itself included.
    expect(count / targets.length).toBeGreaterThan(15);
    expect(count / targets.length).toBeLessThan(25);
  });
});

function callersByTarget(known: () => Address[], callersMax: number): Map<Address, Address[]> {
  const callers = new Map<Address, Address[]>(targets.map((target) => [target, []]));
  for (const peer of peers) {
    for (const target of calledFor(peer, known(), targets, callersMax)) callers.get(target)!.push(peer);
  }
  return callers;
}

function addresses(prefix: string, count: number): Address[] {
  return Array.from({ length: count }, (_, i) => parseAddress(`${prefix}${i + 1}:5000`)!);
}
