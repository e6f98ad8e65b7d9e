/**
 * Internal options of `listen`, for the Redis server and the adapters. They decide which direct messages wait for a
 * later listener: see `unclaimed-messages.ts`. They are symbols, so that a wrapper of a peer passes them on or ignores
 * them.
 */
import type { GapOptions } from "../events/gap-event.ts";

export { handlesOwnGaps } from "../events/gap-event.ts";

/**
 * A test of whether the listener passes a topic on to anybody. The Redis server listens to all topics, so without this
 * test it would swallow every direct message that the application has yet to listen for. The test runs during a core
 * input, and must not call the peer.
 */
export const claimsTopic: unique symbol = Symbol.for("hearsay.claimsTopic");

/**
 * Once the listener has ended, direct messages on its exact topics are dropped without a report. An adapter's topic
 * carries the responses and requests of a library, which has already failed those calls when it closed.
 */
export const dropsLateMessages: unique symbol = Symbol.for("hearsay.dropsLateMessages");

/** The options that these symbols name. */
export interface ClaimOptions extends GapOptions {
  readonly [claimsTopic]?: (topic: string) => boolean;
  readonly [dropsLateMessages]?: boolean;
}
