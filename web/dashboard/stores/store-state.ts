/** The status of all key-value stores. */
import { computed } from "@preact/signals";
import type { StoreStatusAnswer } from "../../../src/operate/http/schemas.ts";
import { missingVoterCount } from "../queues/queue-voters.tsx";
import { Survey } from "../queues/surveyed.ts";

/** The stores. */
export const stores = new Survey<StoreStatusAnswer>("store");

/** Whether all stores are known to be fine. Until they have answered, the page must not say that all is well. */
export const areStoresFine = computed(
  () =>
    stores.answer.value !== undefined &&
    stores.failure.value === undefined &&
    stores.all.value.every(
      ({ status, troubles }) => status?.missingCopies === 0 && missingVoterCount(status) === 0 && troubles.length === 0,
    ),
);
