/** What shards and the operator's tools use of stores beyond their public API. */

export type { StagedJob } from "../queue/internal.ts";
export { upgradeWaitOf } from "../queue/internal.ts";
export type { JobOptions } from "../queue/types.ts";
export { type BackupPoint, Restoration, readBackup, type SavedKey } from "./backup.ts";
export { checkCanStore, checkStoreName, openStore } from "./open-store.ts";
export { listStoresWithin, visitStore } from "./operations.ts";
export type { KeyText, ListedText, StoreClient } from "./store-client.ts";
export { checkedStoreKey } from "./store-client.ts";
export { type LockProcess, type LockStatus, localStores, storeStatusOf } from "./store-status.ts";
export { bytesOfSteps, checkedSizeOf, type KeyStep, stepsMax } from "./transaction.ts";
export type { TargetQueue } from "./types.ts";
