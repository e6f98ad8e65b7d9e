/**
 * `hearsay/bullmq/register`: loading it makes an unchanged BullMQ 6 application keep its jobs in Hearsay.
 *
 * ```sh
 * HEARSAY_DATA_DIR=/var/lib/shop node --import hearsay/bullmq/register app.js
 * ```
 *
 * `NODE_OPTIONS` also reaches npm and sandboxed processors, and dotenv may run later. So nothing starts, and no variable
 * is read, before the first object of BullMQ is made.
 */
import * as bullmq from "bullmq";
import { HearsayError } from "../../../peer/api/errors.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import type { PeerOptions } from "../../../runtime/peer-options.ts";
import { applicationCopy } from "../installed.ts";
import { versionError } from "../version.ts";
import { noteRegistered } from "./missed-copies.ts";
import { entryPoint, processPeer } from "./process-peer.ts";

/**
 * Sets the options of the peer behind BullMQ's objects, such as `logger` and `tags`. Environment variables supply the
 * omitted ones, and a later call replaces all of them. It starts nothing, so closing the last of those objects still
 * ends the peer. The values are checked when the peer starts.
 *
 * @throws HearsayError `bad-option` for an unknown option, or if the peer has started, because `getPeer` was called or
 *   one of those objects is open
 */
export function configurePeer(options: Omit<PeerOptions, "signal">): void {
  processPeer().configure(options);
}

/**
 * The peer behind BullMQ's objects, for pub/sub or the dashboard. It is started if it does not run. From then on, closing
 * the last of those objects no longer ends it, and the application must call `peer.drain()`.
 *
 * @throws HearsayError as a rejection: `bad-option` if the peer is given no directory, peers or seeds; the errors of
 *   `createPeer`
 */
export function getPeer(): Promise<Peer> {
  return processPeer().keep();
}

/**
 * Makes Hearsay the default backend of BullMQ, as loading this module does. A bundler may drop a bare import, but never
 * a call. Call it before the first `Queue`, `Worker` or `QueueEvents` is made. Calling it again does no harm.
 *
 * @param copy - BullMQ's module, or `{ setDefaultBackendFactory }` from it. Only a bundle that contains BullMQ but not
 *   Hearsay needs it
 * @throws HearsayError `bad-option` if BullMQ is older than version 6
 */
export function registerBackend(copy?: Pick<typeof bullmq, "setDefaultBackendFactory">): void {
  if (copy !== undefined && !registerWith(copy))
    throw new HearsayError("bad-option", "registerBackend takes the module of BullMQ 6 or newer, or no argument");
  // In a bundle, the imported copy is the application's. In a workspace, or with a linked package, the application may
  // resolve another copy, so both are registered.
  const isImportedRegistered = registerWith(bullmq);
  const own = applicationCopy();
  if (!(own === undefined ? isImportedRegistered : registerWith(own.load())))
    throw versionError(entryPoint, own?.version);
}

/** Sets the default factory of one copy of BullMQ. @returns false if that copy is too old to have backends */
function registerWith(copy: unknown): boolean {
  const { setDefaultBackendFactory }: Partial<typeof bullmq> = Object(copy);
  if (typeof setDefaultBackendFactory !== "function") return false;
  setDefaultBackendFactory(processPeer().factory);
  noteRegistered(setDefaultBackendFactory);
  return true;
}

registerBackend();
