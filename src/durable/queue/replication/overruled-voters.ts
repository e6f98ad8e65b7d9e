/** Reports a merge after which the queue continues without voters that it used to wait for. */
import { isBinding, type VoterList } from "../consensus/voter-list.ts";
import { contentOf, isStore, titleOf } from "../model/store-name.ts";
import type { Term } from "./term.ts";

/**
 * Warns if new machines have founded the queue again, and their list has replaced the binding one of an older copy.
 *
 * @param merged - the lists that the two copies had before the merge
 * @param present - the IDs of the copies that have voted
 */
export function reportOverruledVoters(
  { group, settings }: Term,
  current: VoterList,
  merged: readonly VoterList[],
  present: readonly (string | undefined)[],
): void {
  const isOverruled = (list: VoterList): boolean =>
    isBinding(list) && list.lineage !== current.lineage && list.since < current.since;
  const absent = merged.find(isOverruled)?.voters.filter(({ id }) => !present.includes(id)) ?? [];
  if (absent.length === 0 || settings.isInspected) return;
  const where = absent.map(({ address }) => address).join(", ");
  const risk = isStore(group.queue) ? "those writes are lost" : "jobs may be missing or run again";
  const message = `${titleOf(group.queue)} was created again on new machines, and continues with the ${contentOf(group.queue)} of an older disk, but without ${absent.length} of its earlier voters (last seen at ${where}). If they have changes that this disk lacks, ${risk}`;
  group.hooks.emit({ type: "storage", code: "queue-recovered", path: settings.storage?.path ?? "", message });
}
