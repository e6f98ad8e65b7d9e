/** Peers that know each other, for the tests of this folder. */
import { setImmediate as turn } from "node:timers/promises";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { ApiWorld, type ApiWorldOptions } from "../../../support/api/api-world.ts";

type Peers = [Peer, Peer, Peer, Peer, Peer, ...Peer[]];

export async function peersOf(
  count: number,
  options: ApiWorldOptions = {},
): Promise<{ world: ApiWorld; peers: Peers }> {
  const world = new ApiWorld(options);
  for (let place = 0; place < count; place++) world.start(place);
  await world.until(Promise.all(world.peers.map((peer) => peer.ready({ atLeast: count }))));
  return { world, peers: world.peers as Peers };
}

/** Stops a process for a time. A real one never stops between two microtasks, so these run first. */
export async function pause(world: ApiWorld, place: number, forMs: number): Promise<void> {
  await turn();
  const { process } = world.members[place]!;
  process.freeze();
  await world.until(world.sleep(forMs));
  process.thaw();
}

/** The code of a promise's error, or else "resolved". */
export function codeOf(promise: Promise<unknown>): Promise<string> {
  return promise.then(
    () => "resolved",
    ({ code }) => code,
  );
}
