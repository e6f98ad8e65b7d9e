/** What shards and the operator's tools use of stores beyond their public API. */

export { type BackupPoint, Restoration, readBackup, type SavedKey } from "./backup.js";
export { checkCanStore, checkStoreName, openStore } from "./open-store.js";
export { listStoresWithin, visitStore } from "./operations.js";
export type { KeyText, ListedText, StoreClient } from "./store-client.js";
export { checkedStoreKey } from "./store-client.js";
export { localStores, storeStatusOf } from "./store-status.js";
