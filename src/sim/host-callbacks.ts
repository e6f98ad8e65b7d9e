// biome-ignore-all lint/style/noRestrictedGlobals: this file runs the callbacks of the code under test, not of a peer.
/**
 * Runs the callbacks of `process.nextTick` and `setImmediate` between two events of a test network.
 *
 * Streams and in-process HTTP requests, such as Fastify's `inject`, need these callbacks, which never run while the
 * network only awaits promises. Turning the event loop after every event would be the simple fix. But real timers would
 * then fire at virtual times that depend on the machine's speed, so the loop turns only while an immediate is pending.
 */
import { listsImmediates } from "../peer/api/js-runtime.ts";
import { isFake } from "../peer/api/scheduling/is-fake.ts";

/**
 * The most event loop turns per call. Code that polls with `setImmediate` always has an immediate pending, and would
 * otherwise keep virtual time from passing.
 */
const turnsMax = 100;

/** The functions that are known to be real. A virtual day asks a million times, and `isFake` reads a function's name. */
let realNextTick: unknown;
let realSetImmediate: unknown;

/** The pending event loop turn. All networks share it, or they would keep yielding to each other's immediates. */
let turning: Promise<void> | undefined;

/**
 * Resolves after the pending ticks and immediates. Fake timers hold back their own callbacks, so those are not awaited.
 *
 * @param rounds - how often ticks and promises may alternate. Node.js does not tell whether a tick is pending
 */
export async function runHostCallbacks(rounds: number): Promise<void> {
  for (let round = 0; round < rounds && hasRealTicks(); round++) await new Promise(atNextTick);
  for (let turns = 0; turns < turnsMax && hasRealImmediates() && needsTurn(turns); turns++) {
    turning ??= new Promise((resolve) =>
      setImmediate(() => {
        turning = undefined;
        resolve();
      }),
    );
    await turning;
  }
}

function atNextTick(resolve: (value?: unknown) => void): void {
  process.nextTick(resolve);
}

function hasRealTicks(): boolean {
  const { nextTick } = process;
  if (nextTick !== realNextTick && isReal(nextTick)) realNextTick = nextTick;
  return nextTick !== undefined && nextTick === realNextTick;
}

function hasRealImmediates(): boolean {
  const { setImmediate } = globalThis;
  if (setImmediate !== realSetImmediate && isReal(setImmediate)) realSetImmediate = setImmediate;
  return setImmediate !== undefined && setImmediate === realSetImmediate;
}

function isReal(schedule: unknown): boolean {
  return schedule !== undefined && !isFake(schedule);
}

/** Bun does not list its immediates, so it always gets one turn. */
function needsTurn(turnsSoFar: number): boolean {
  return listsImmediates ? process.getActiveResourcesInfo().includes("Immediate") : turnsSoFar === 0;
}
