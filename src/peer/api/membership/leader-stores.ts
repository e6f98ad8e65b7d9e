/** The stores that hold the locks of elections, shards and cron runs. */
import { wordOfText } from "../../../protocol/core/anti-entropy/digest-index.ts";

/** A store, and the number by which a process tells the others that it uses it. */
export interface StoreChoice {
  readonly name: string;
  readonly mark: number;
}

/** The store of processes without a service, and of those that compete with another service. */
export const commonStore: StoreChoice = { name: "hearsay/leaders", mark: 1 };

/** A store's name is limited. Services whose names differ only beyond this length share one. */
const serviceMaxLength = 150;

/** The store of a service's own locks. */
export function storeOfService(service: string | undefined): StoreChoice {
  if (service === undefined) return commonStore;
  const name = `${commonStore.name}/${service.replace(/[^\w.-]/g, "_").slice(0, serviceMaxLength)}`;
  return { name, mark: commonStore.mark + 1 + (wordOfText(name, 1) >>> 2) };
}
