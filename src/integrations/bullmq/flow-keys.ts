/** Converts between BullMQ's keys, such as `bull:mail:7`, and the addresses by which the jobs of a flow name each other. */
import type { JobJson } from "bullmq";
import type { JobAddress, ParentLink } from "../../durable/queue/internal.ts";
import { databasePrefixOf } from "./databases.ts";

/** The queue from which an address is seen. */
export interface Viewpoint {
  /** BullMQ's prefix, a colon, and its name for the queue. */
  readonly plainName: string;
  readonly db: number;
}

/** BullMQ's abbreviations of its options for failed children. */
const ruleFlags = { fail: "fpof", continue: "cpof", ignore: "idof", forget: "rdof" } as const;

type Parent = NonNullable<JobJson["parent"]>;

/** BullMQ's name for the queue in an address. All queues of a flow belong to one database. */
export function plainNameOf({ queue }: JobAddress, { plainName, db }: Viewpoint): string {
  const prefix = databasePrefixOf(db);
  return queue === "" ? plainName : queue.startsWith(prefix) ? queue.slice(prefix.length) : queue;
}

/** BullMQ's key of the job at an address. */
export function keyOfAddress(address: JobAddress, from: Viewpoint): string {
  return `${plainNameOf(address, from)}:${address.job}`;
}

/** The addresses that may have a key. It does not say whether its queue has the plain name. */
export function addressesOf(queueKey: string, id: string, { plainName, db }: Viewpoint): JobAddress[] {
  const queues = queueKey === plainName ? [""] : [queueKey, databasePrefixOf(db) + queueKey];
  return queues.map((queue) => ({ queue, job: String(id) }));
}

/** Splits a job's key. A prefix may have colons, and so does the ID of a scheduler's run. The name of a queue has none. */
export function parseNodeKey(key: string): { prefix: string; queueName: string; id: string } {
  const [, prefix = "", queueName = "", id = ""] =
    /^(.*?):([^:]*):((?:moved-)?repeat:.*:\d+)$/s.exec(key) ?? /^(.*):([^:]*):([^:]*)$/s.exec(key) ?? [];
  return { prefix, queueName, id };
}

/** What a child stores of its parent. @param queue - as in a `JobAddress` */
export function linkOf(parent: Parent, queue: string): ParentLink {
  const rules = Object.keys(ruleFlags) as (keyof typeof ruleFlags)[];
  return { queue, job: String(parent.id), onFailure: rules.find((rule) => parent[ruleFlags[rule]]) };
}

/** The reverse of {@link linkOf}. */
export function parentFieldsOf(link: ParentLink, from: Viewpoint): Required<Pick<JobJson, "parent" | "parentKey">> {
  const flag = link.onFailure && { [ruleFlags[link.onFailure]]: true };
  return { parent: { id: link.job, queueKey: plainNameOf(link, from), ...flag }, parentKey: keyOfAddress(link, from) };
}
