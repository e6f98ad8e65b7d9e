/** Reports a drain that stops a queue for the processes that keep running. They would only see their calls time out. */
import type { Group } from "../group/group.ts";
import type { Requests } from "../group/storage-requests.ts";
import { runningReplicasOf, undoAdvice } from "../group/voter-shortage.ts";
import { commandFor, titleOf } from "../model/store-name.ts";
import type { HostedReplica } from "../replica/replica-slot.ts";

/** Emits `storage` if a voter has drained, the majority leaves with it, and another process has the queue open. */
export function reportLostMajority(replica: HostedReplica, group: Group, requests: Requests, peerId: string): void {
  const { queue, hooks } = group;
  const { storage, needsHandover } = replica.settings;
  const { voters } = replica.store;
  const undo = undoAdvice(runningReplicasOf(group.replicas), voters.services);
  // A queue with one voter is expected to stop with it, unless a retired directory could have taken the seat.
  if (voters.voters.length === 1 && undo === "") return;
  // If the replica needs no handover, another process of the directory continues as this voter.
  if (!replica.isEndingMajority || needsHandover?.() === false) return;
  const isLeaving = (id: string): boolean =>
    id === peerId ||
    requests.processes.some((one) => one.id === id && one.isLeaving) ||
    group.replicas.some((one) => one.id === id && one.replica.isDraining);
  if (!requests.byQueue.get(queue)?.some(({ id, use }) => use !== undefined && !isLeaving(id))) return;
  const message = `${titleOf(queue)} loses the majority of its voters with this shutdown, although other processes still use it. Their calls wait until a stopped voter is started again with its disk. ${undo}If ${undo ? "no voter" : "none"} returns, run: ${commandFor(queue, "recover")}`;
  hooks.emit({ type: "storage", code: "majority-lost", path: storage?.path ?? "", message });
}
