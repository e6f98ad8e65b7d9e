/**
 * Recognizes a file that has outlived its queue. A replica keeps its file when it drains. If the queue is obliterated
 * meanwhile, the others delete their files, and with them the records that those jobs are gone.
 */
import { wasHandedOver } from "../consensus/voter-list.js";
import type { Store } from "./store.js";

/** The point in its log at which an obliterated queue's file was deleted. It had no job then. */
export interface Deletion {
  readonly lineage: string;
  readonly term: number;
  readonly position: number;
}

/** Undefined for a copy without a list or a history. */
export function deletionOf({ voters: { lineage }, history }: Store): Deletion | undefined {
  const last = history.at(-1);
  return lineage === "" || last === undefined ? undefined : { lineage, term: last.term, position: last.position };
}

/** Whether a copy was handed over, and all its jobs are from before a deletion. */
export function precedes({ voters, vote, history, isErased }: Store, { lineage, term, position }: Deletion): boolean {
  const last = history.at(-1);
  if (isErased || last === undefined || voters.lineage !== lineage || !wasHandedOver(voters, vote.copyId)) return false;
  return (last.term - term || last.position - position) < 0;
}
