/** What a queue without voters asks of its deployment, and the messages for the wait. */
import type { Voter, VoterList } from "../consensus/voter-list.ts";
import type { Deletion } from "../model/deletion.ts";
import type { QueueRecord } from "../model/records.ts";
import type { Store } from "../model/store.ts";
import { commandFor, contentOf } from "../model/store-name.ts";
import type { FoundingWait } from "../types.ts";
import type { Condition } from "./condition.ts";
import type { ReplicaMember } from "./members.ts";

/** A candidate that has found no voter list in any replica. Its properties follow the election. */
export interface Founder {
  readonly queue: string;
  /** Notified when a replica has voted. It ends with the candidacy. */
  readonly changes: Condition;
  /** The data directories that have voted, beginning with the candidate's. */
  readonly directories: readonly { readonly member: ReplicaMember; readonly copyId: string }[];
  /** The list that it would choose. Undefined while too few directories can take a seat. */
  readonly list: VoterList | undefined;
  /** Whether the replicas are enough to confirm a call. */
  readonly hasCopies: boolean;
  /** The last deletion in a lineage that any replica knows of. */
  deletionIn(lineage: string): Deletion | undefined;
}

/** The queue's first list, or what it waits for. With neither, the answer is not known yet. */
export interface Consent {
  readonly list?: VoterList | undefined;
  readonly wait?: FoundingWait | undefined;
}

/** What a replica needs of its data directory's deployment. No promise rejects. */
export interface Deployment {
  consent(founder: Founder): Promise<Consent>;
  /** The records with which a new copy must begin. Undefined if it needs none. */
  firstRecords(queue: string, store: Store): Promise<readonly QueueRecord[]> | undefined;
  /** Called when an operator has given up a queue's missing voters, with those that continue it. */
  recovered(queue: string, voters: readonly Voter[], copies: number | undefined): Promise<void>;
}

/** @returns a string that continues "the queue …", and what to do */
export function describeFoundingWait(
  queue: string,
  { cause, addresses }: FoundingWait,
): { readonly text: string; readonly remedy: string } {
  const recover = commandFor(queue, "recover");
  const places = addresses.join(", ");
  const startOthers = "start the other machines with their data directories, and check HEARSAY_PEERS or HEARSAY_SEEDS";
  switch (cause) {
    case "unanswered": {
      const [has, machine, it] =
        addresses.length === 1 ? ["has", "that machine", "it is"] : ["have", "those machines", "they are"];
      return {
        text: `waits for ${places}, which ${has} not answered and may have its ${contentOf(queue)}`,
        remedy: `start ${machine} with the same HEARSAY_NETWORK, secret and peers. If ${it} gone for good, correct HEARSAY_PEERS on all machines, or run: ${recover}`,
      };
    }
    case "too-few":
      return {
        text: `waits for three data directories, because with seeds or host names fewer can't tell a new deployment from one whose machines are down (running at ${places})`,
        remedy: `${startOthers}. If there are none, or their data is gone for good, run: ${recover}`,
      };
    case "no-majority":
      return {
        text: `is unknown to the running machines, and waits for a majority of the data directories to say whether it exists${places && ` (missing or unable to write at ${places})`}`,
        remedy: `look for full disks in their logs, or ${startOthers}. If their data is gone for good, run: ${recover}`,
      };
    case "upgrade":
      return {
        text: `waits for a majority of the data directories that an earlier release has used, before it upgrades their files${places && ` (missing at ${places})`}`,
        remedy: `${startOthers}. If their data is gone for good, run: ${recover}`,
      };
    case "elsewhere":
      return {
        text: `exists, but no running machine has it${places && ` (its voters were at ${places})`}`,
        remedy: `${startOthers}. If their data is gone for good, run: ${recover}`,
      };
  }
}
