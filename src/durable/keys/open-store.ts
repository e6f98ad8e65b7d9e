/** Opens a store, for applications and for Hearsay's own modules. */

import { closedError, HearsayError } from "../../peer/api/errors.ts";
import { type ExtensionHooks, extensionKey } from "../../peer/api/extension.ts";
import { checkNames, choice } from "../../peer/api/options/option-names.ts";
import type { Peer } from "../../peer/api/peer.ts";
import {
  checkName,
  type Endpoint,
  openOnDisk,
  queueOfStore,
  registryOf,
  storeNameMaxBytes,
} from "../queue/internal.ts";
import { StoreClient } from "./store-client.ts";
import type { KeysOptions } from "./types.ts";

/** @throws HearsayError `bad-topic` */
export function checkStoreName(name: string): void {
  checkName(name, "store", storeNameMaxBytes);
}

/** @throws HearsayError `bad-option` if the peer has no data directory, and no way to meet a peer that has one */
export function checkCanStore(peer: Peer): void {
  const hooks: ExtensionHooks | undefined = Reflect.get(Object(peer), extensionKey);
  if (hooks === undefined) throw new HearsayError("bad-option", "openKeys needs a peer from `await createPeer()`");
  if (hooks.schedule.isEnded) throw closedError();
  if (hooks.isUnconfigured && peer.isAlone)
    throw new HearsayError(
      "bad-option",
      "stored state needs a data directory: set HEARSAY_DATA_DIR or the option dataDir, or join peers that have one",
    );
}

/**
 * Like `openKeys`, with a client for JSON texts.
 *
 * @param role - a `visitor` only uses a store that exists, and asks no directory to store it
 */
export async function openStore(
  peer: Peer,
  name: string,
  options: KeysOptions = {},
  role: "keys" | "visitor" = "keys",
): Promise<StoreClient> {
  // A visitor may be a command that reads a copied file, with neither a data directory nor peers.
  if (role !== "visitor") checkCanStore(peer);
  checkStoreName(name);
  checkNames(options, { maxBytes: true, evict: true, adoptFrom: true });
  const { evict = false, ...forQueue } = options;
  choice("evict", evict, [true, false]);
  const queue = await openOnDisk(peer, queueOfStore(name), forQueue, role);
  return new StoreClient(queue, registryOf<Endpoint>(peer).byName.get(queue.name)!, evict);
}
