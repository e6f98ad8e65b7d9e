/** What the checker needs only for the engine that keeps a file for each queue. */
import { createHash } from "node:crypto";
import { usesRaft } from "../../src/durable/engine/switch.ts";
import { DirectoryStorage } from "../../src/durable/queue/host/directory-storage.ts";
import type { KeyTable } from "../../src/durable/queue/model/key-table.ts";
import { queueOfStore } from "../../src/durable/queue/model/store-name.ts";
import type { Peer } from "../../src/peer/api/peer.ts";
import type { Entry } from "./common/lines.ts";

/** Whether that engine is being checked. */
export function isOldEngine(): boolean {
  return !usesRaft();
}

/** The keys of a peer's replica, unless it has none or is a standby. */
export function oldTableOf(peer: Peer, store: string): KeyTable | undefined {
  const replica = DirectoryStorage.of(peer)?.queues.get(queueOfStore(store))?.replica;
  return replica === undefined || replica.role === "standby" ? undefined : replica.copy.store.keys;
}

/** Those keys, as a line of the history. */
export function oldCopyOf(peer: Peer, store: string): Entry | undefined {
  const table = oldTableOf(peer, store);
  if (table === undefined) return undefined;
  const hash = createHash("sha1");
  for (const { key, version, expiresAt, value } of table.index.from(""))
    hash.update(`${key} ${version} ${expiresAt} ${value}\n`);
  return { event: "copy", log: "", position: `${table.head.writer} ${table.version}`, hash: hash.digest("hex") };
}
