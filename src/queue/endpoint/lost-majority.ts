/** Reports a drain that stops a queue for the processes that keep running. They would only see their calls time out. */
import { isProvisional } from "../consensus/voter-list.js";
import type { Group } from "../group/group.js";
import type { Requests } from "../group/storage-requests.js";
import { runningReplicasOf, undoAdvice } from "../group/voter-shortage.js";
import { shellWord } from "../model/shell-word.js";
import type { HostedReplica } from "../replica/replica-slot.js";

/** Emits `storage` if a voter has drained, the majority leaves with it, and another process has the queue open. */
export function reportLostMajority(replica: HostedReplica, group: Group, requests: Requests, peerId: string): void {
  const { queue, hooks } = group;
  const { storage, needsHandover } = replica.settings;
  const { voters } = replica.store;
  const undo = undoAdvice(runningReplicasOf(group.replicas), voters.services);
  // A provisional list belongs to a service with one or two machines. Its queue is expected to stop with them, and a
  // new machine continues it without a recovery. So it is reported only if a retired directory could have done that.
  if (isProvisional(voters) && undo === "") return;
  // If the replica needs no handover, another process of the directory continues as this voter.
  if (!replica.isEndingMajority || needsHandover?.() === false) return;
  const isLeaving = (id: string): boolean =>
    id === peerId ||
    requests.processes.some((one) => one.id === id && one.isLeaving) ||
    group.replicas.some((one) => one.id === id && one.replica.isDraining);
  if (!requests.byQueue.get(queue)?.some(({ id, use }) => use !== undefined && !isLeaving(id))) return;
  const message = `the queue ${JSON.stringify(queue)} loses the majority of its voters with this shutdown, although other processes still use it. Their calls wait until a stopped voter is started again with its disk. ${undo}If ${undo ? "no voter" : "none"} returns, run: hearsay queue recover ${shellWord(queue)}`;
  hooks.emit({ type: "storage", code: "majority-lost", path: storage?.path ?? "", message });
}
