/** The status of all queues, for every view that shows some of it. */
import { computed, signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import type { PeerRef, QueueAnswer, QueueStatusAnswer, QueuesAnswer } from "../../../src/http/schemas.js";
import { isEnded, statusOf } from "../../graph/picture.js";
import type { ActionClient } from "../action-client.js";
import type { Endpoint } from "../endpoint.js";
import { Poller } from "../poller.js";
import { connection, directory, ending, network } from "../state.js";

const pace = { soonMs: 0, restMs: 2_200 };

/** What the components of one queue need. */
export interface QueueProps {
  readonly queue: string;
  readonly endpoint: Endpoint;
  readonly actionClient: ActionClient;
}

/** The latest response. */
export const queuesAnswer = signal<QueuesAnswer | undefined>(undefined);
/** Why the latest request failed. */
export const queuesFailure = signal<string | undefined>(undefined);
/** Incremented by each action on a queue, which makes all views refetch. */
export const changeCount = signal(0);

/** Whether the statuses are current. Otherwise any leader may have died since. */
export const isCurrent = computed(() => connection.value.type === "live" && queuesFailure.value === undefined);

/** The queues. Events report a death sooner than the next reading, so the status of a dead leader is dropped here. */
export const queues = computed(() =>
  (queuesAnswer.value?.queues ?? []).map((queue): QueueAnswer => {
    const leader = queue.status && leaderOf(queue.status);
    return leader && hasEnded(leader) ? { ...queue, status: null, error: "its leader has just stopped" } : queue;
  }),
);

/** The lasting troubles of all queues, each with the name of its queue. */
export const queueTroubles = computed(() =>
  queues.value.flatMap(({ name, troubles }) => troubles.map((trouble) => ({ name, ...trouble }))),
);

/** Keeps {@link queues} up to date while a component is shown. */
export function useQueues(endpoint: Endpoint): void {
  const isLive = connection.value.type === "live";
  useEffect(() => {
    const poller = new Poller(() => read(endpoint), pace);
    if (isLive) poller.start();
    const stopFollowing = changeCount.subscribe(() => poller.soon());
    return () => {
      stopFollowing();
      poller.stop();
    };
  }, [endpoint, isLive]);
  // A view that opens later must not begin with old numbers.
  useEffect(
    () => () => {
      queuesAnswer.value = undefined;
    },
    [],
  );
}

/** The peer that has sent a status. */
export function leaderOf({ replicas }: QueueStatusAnswer): PeerRef | undefined {
  return replicas.find(({ role }) => role === "leader")?.peer;
}

/** A queue knows its replicas by id, but the panels and actions of `hearsay up` go by name. */
export function localNameOf({ id }: PeerRef): string | undefined {
  return network.value?.peers.find((peer) => peer.id === id)?.name;
}

function hasEnded({ id }: PeerRef): boolean {
  const local = network.value?.peers.find((peer) => peer.id === id);
  if (local === undefined) return directory.value?.endedIds.has(id) === true;
  return isEnded(statusOf(local)) || ending.value.has(local.name);
}

async function read(endpoint: Endpoint): Promise<void> {
  if (document.visibilityState !== "visible") return;
  try {
    queuesAnswer.value = await endpoint.readExact<QueuesAnswer>("queues");
    queuesFailure.value = undefined;
  } catch (error) {
    queuesFailure.value = (error as Error).message;
  }
}
