/** Reaches the stores of a test's replicas. */
import { onTestFinished } from "vitest";
import { HeapShare } from "../../../src/queue/model/heap-share.js";
import type { Store } from "../../../src/queue/model/store.js";

/** A list that gets the store of each replica that starts from now on. */
export function watchStores(): Store[] {
  const stores: Store[] = [];
  const { enter } = HeapShare.prototype;
  onTestFinished(() => void Object.assign(HeapShare.prototype, { enter }));
  HeapShare.prototype.enter = function (tenant) {
    stores.push(tenant.store);
    enter.call(this, tenant);
  };
  return stores;
}
