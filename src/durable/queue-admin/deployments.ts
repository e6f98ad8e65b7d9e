/** The queues and stores of a deployment share their voters and files, so a tool reports trouble with those only once. */
import { counted } from "../../peer/observe/format.ts";
import type { QueueStatus } from "../queue/index.ts";
import { isStore, type Trouble, titleOf } from "../queue/internal.ts";

/** The causes that concern the replicas, and not what a queue contains. */
const replicationCauses: ReadonlySet<string> = new Set(["missing-copies", "missing-voter", "damaged-file"]);

/** A trouble of one queue or store. */
export interface NamedTrouble<Cause extends string> extends Trouble<Cause> {
  readonly name: string;
  /** Null if its leader has not responded. */
  readonly status: QueueStatus | null;
}

/** As in `2 queues and 1 store`. A kind of which there is none is left out. */
export function countedQueues(names: readonly string[]): string {
  const stores = names.filter(isStore).length;
  const queues = names.length - stores;
  return [queues && counted(queues, "queue"), stores && counted(stores, "store")].filter(Boolean).join(" and ");
}

/**
 * Tells deployments apart, by the process that leads them. Undefined for a queue in memory, which has voters of its own,
 * and for a name whose own deployment is out of reach.
 */
export function deploymentOf({ leader, founding, replicas }: QueueStatus): string | undefined {
  return founding?.cause !== "elsewhere" && replicas.every(({ hasFile }) => hasFile) ? leader : undefined;
}

/** The subject of a sentence about some queues and stores of one deployment. */
export function subjectOf(names: readonly string[]): string {
  return names.length === 1 ? titleOf(names[0]!) : `the deployment of ${countedQueues(names)}`;
}

/** Merges the troubles that the queues and stores of a deployment have in common. Each text becomes a whole sentence. */
export function mergedTroubles<Cause extends string>(troubles: readonly NamedTrouble<Cause>[]): Trouble<Cause>[] {
  const groups = Map.groupBy(troubles, (trouble) => {
    const { status, cause, isShared } = trouble;
    const deployment = status === null ? undefined : deploymentOf(status);
    if (deployment === undefined || !(isShared || replicationCauses.has(cause))) return trouble;
    // With a majority, only the queues that ask for more copies wait.
    const copies = cause === "missing-copies" && status!.voting?.hasMajority ? status!.copies : undefined;
    return [deployment, cause, copies].join();
  });
  return Array.from(groups.values(), (group) => {
    const { name, cause, text, remedy, isShared } = group[0]!;
    // The text of a shared capacity speaks of the others itself.
    return { cause, text: `${subjectOf(isShared ? [name] : group.map((one) => one.name))} ${text}`, remedy };
  });
}
