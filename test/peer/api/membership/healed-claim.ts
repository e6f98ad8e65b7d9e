import { createTestNetwork, type Peer, type TestNetwork } from "../../../../src/index.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";
import { Runs } from "./runs.ts";

/** Adds the candidate that is cut off, or one of the two others. */
export type AddCandidate = (network: TestNetwork, role: "cut-off" | "other") => Peer;

/**
 * One of three candidates is cut off, misses the start of a run, and claims the task. The partition then heals, or
 * cuts off the leader instead.
 *
 * @returns the most runs at one time
 */
export async function runsAfterHealedClaim(
  randomSeed: number,
  then: "heals" | "changes sides",
  add: AddCandidate = (network) => network.addPeer(),
): Promise<number> {
  const network = closedAtEnd(await createTestNetwork({ peers: 0, seeds: 1, latencyMs: [1, 20], randomSeed }));
  const [first, second, cutOff] = [add(network, "other"), add(network, "other"), add(network, "cut-off")];
  const runs = new Runs();
  const elect = (peer: Peer): unknown => runs.elect(peer, undefined, { atLeast: 2 });
  elect(first);
  await network.advance(2_000);
  network.partition([cutOff]);
  elect(second);
  await network.advance(3_000);
  elect(cutOff);
  await network.advance(100 + 300 * (randomSeed % 10));
  network.heal();
  if (then === "changes sides") network.partition(runs.running);
  await network.advance(8_000);
  return runs.most;
}
