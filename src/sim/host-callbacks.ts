// biome-ignore-all lint/style/noRestrictedGlobals: this file runs the callbacks of the code under test, not of a peer.
/**
 * Runs the callbacks of `process.nextTick` and `setImmediate` between two events of a test network.
 *
 * Streams and in-process HTTP requests, such as Fastify's `inject`, need these callbacks, which never run while the
 * network only awaits promises. Turning the event loop after every event would be the simple fix. But real timers would
 * then fire at virtual times that depend on the machine's speed, so the loop turns only while an immediate is pending.
 */
import { isFake } from "../api/scheduling/is-fake.js";

/**
 * The most event loop turns per call. Code that polls with `setImmediate` always has an immediate pending, and would
 * otherwise keep virtual time from passing.
 */
const turnsMax = 100;

/** The pending event loop turn. All networks share it, or they would keep yielding to each other's immediates. */
let turning: Promise<void> | undefined;

/**
 * Resolves after the pending ticks and immediates. Fake timers hold back their own callbacks, so those are not awaited.
 *
 * @param rounds - how often ticks and promises may alternate. Node.js does not tell whether a tick is pending
 */
export async function runHostCallbacks(rounds: number): Promise<void> {
  for (let round = 0; round < rounds && isReal(process.nextTick); round++)
    await new Promise((resolve) => process.nextTick(resolve));
  for (let turns = 0; turns < turnsMax && isReal(globalThis.setImmediate) && needsTurn(turns); turns++) {
    turning ??= new Promise((resolve) =>
      setImmediate(() => {
        turning = undefined;
        resolve();
      }),
    );
    await turning;
  }
}

function isReal(schedule: unknown): boolean {
  return schedule !== undefined && !isFake(schedule);
}

/** Bun does not list its immediates, so it always gets one turn. */
function needsTurn(turnsSoFar: number): boolean {
  return "bun" in process.versions ? turnsSoFar === 0 : process.getActiveResourcesInfo().includes("Immediate");
}
