/**
 * One replica in memory for all queues of a peer that is the whole network, as in a unit test. A `MemoryReplica` has a
 * deployment for each queue, so no entry could change two of them, which flows need.
 */
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import type { FactoryQueues } from "../../queue/entry/keep-in-memory.ts";
import { MemoryVolume } from "../../storage/memory-volume.ts";
import { Announcements } from "../announcements.ts";
import { ReplicaHost } from "../replica-host.ts";
import { localPort } from "../replica-port.ts";
import { memoryPrefix } from "./hosts.ts";

/** Starts the replica. It runs for as long as its peer, and never hands its queues over. */
export function keepAlone(peer: Peer, hooks: ExtensionHooks): FactoryQueues {
  const { schedule, serviceNames: services, maxPayloadBytes } = hooks;
  const announcements = new Announcements(peer, hooks, memoryPrefix);
  const traits = { services, createdAt: schedule.clockMs(), maxPayloadBytes, isInMemory: true };
  const review = schedule.once(() => {
    host.refresh();
    if (announcements.own !== undefined && host.survey.history === undefined) host.send({ type: "bootstrap" });
  });
  const host = new ReplicaHost({
    peer,
    hooks,
    announcements,
    topic: memoryPrefix,
    hasFile: false,
    openPort: localPort(schedule, new MemoryVolume()),
    traits: () => traits,
    circumstances: () => ({ isExiting: false }),
    changed: review,
    take() {},
  });
  announcements.onChange(review);
  return {
    replicas: [],
    store: async (name) => host.setWish(name, { limits: {}, copies: 1, hasDefaultCopies: false, mayCreate: true }),
  };
}
