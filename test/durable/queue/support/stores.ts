/** Reaches the stores of a test's replicas. */
import { onTestFinished } from "vitest";
import { catalogNameOf } from "../../../../src/durable/queue/model/catalog-entry.ts";
import { HeapShare } from "../../../../src/durable/queue/model/heap-share.ts";
import type { Store } from "../../../../src/durable/queue/model/store.ts";
import type { Replica } from "../../../../src/durable/queue/replica/replica.ts";

/** A list that gets the store of each replica that starts from now on, except those of catalogs. */
export function watchStores(): Store[] {
  const stores: Store[] = [];
  const { enter } = HeapShare.prototype;
  onTestFinished(() => void Object.assign(HeapShare.prototype, { enter }));
  HeapShare.prototype.enter = function (tenant) {
    if (!(tenant as Replica).settings.storage?.path.includes(catalogNameOf([]))) stores.push(tenant.store);
    enter.call(this, tenant);
  };
  return stores;
}
