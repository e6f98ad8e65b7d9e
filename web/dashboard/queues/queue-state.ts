/** The status of all queues. */
import { signal } from "@preact/signals";
import type { QueueStatusAnswer } from "../../../src/operate/http/schemas.ts";
import type { ActionClient } from "../action-client.ts";
import type { Endpoint } from "../endpoint.ts";
import { Survey, useSurvey } from "./surveyed.ts";

/** What the components of one queue need. */
export interface QueueProps {
  readonly queue: string;
  readonly endpoint: Endpoint;
  readonly actionClient: ActionClient;
}

/** The queues. */
export const queues = new Survey<QueueStatusAnswer>("queue");
/** Incremented by each action on a queue, which makes all views refetch. */
export const changeCount = signal(0);

/** Keeps {@link queues} up to date while a component is shown. */
export function useQueues(endpoint: Endpoint): void {
  useSurvey(queues, endpoint, changeCount);
}
