/** The rows of the member list's table: searched and sorted. */
import type { DirectoryEntryAnswer } from "../../src/operate/http/schemas.ts";
import { titleOf } from "../graph/picture.ts";

/** The column that rows are sorted by. */
export type SortKey = "name" | "status" | "since" | "rtt" | "tags";

/** A status in the table. Peers that were declared dead are told apart by whether they may still run, or have a successor. */
export type ListedStatus = DirectoryEntryAnswer["status"] | "unreachable" | "frozen" | "replaced";

/** The search, the filter and the order of the table. */
export interface TableSettings {
  /** Words to search for, in names, addresses, ids, zones, tasks and tags (`tag=value`). A row must have all of them. */
  readonly text: string;
  readonly statuses: ReadonlySet<ListedStatus>;
  readonly sort: SortKey;
  readonly isDescending: boolean;
}

/** The order of statuses: the most urgent first. */
const urgency = { suspect: 0, dead: 1, alive: 2, left: 3 } as const;

/** The entries to show, in order. */
export function rowsOf(
  entries: readonly DirectoryEntryAnswer[],
  settings: TableSettings,
  nameOf = titleOf,
  statusOf = (entry: DirectoryEntryAnswer): ListedStatus => entry.status,
): DirectoryEntryAnswer[] {
  const terms = settings.text
    .toLowerCase()
    .split(/\s+/)
    .filter((term) => term !== "");
  const found = inOrder(entries, nameOf).filter(
    (entry) => settings.statuses.has(statusOf(entry)) && terms.every((term) => has(entry, term)),
  );
  if (settings.sort === "name") {
    // After a deployment, half of the entries are those of ended processes.
    const hasEnded = ({ status }: DirectoryEntryAnswer): number => Number(status === "dead" || status === "left");
    return (settings.isDescending ? found.reverse() : found).sort((a, b) => hasEnded(a) - hasEnded(b));
  }
  const sign = settings.isDescending ? -1 : 1;
  const compare = comparisons[settings.sort];
  // The sort is stable: equal rows stay sorted by name.
  return found.sort((a, b) => sign * compare(a, b));
}

/**
 * Caches the entries of each response, sorted by name. Sorting thousands of names on each keystroke would be too slow.
 */
const sorted = new WeakMap<readonly DirectoryEntryAnswer[], readonly DirectoryEntryAnswer[]>();

function inOrder(entries: readonly DirectoryEntryAnswer[], nameOf: typeof titleOf): readonly DirectoryEntryAnswer[] {
  let known = sorted.get(entries);
  if (known === undefined) {
    // If several processes had the same address, one after the other, the latest comes first.
    known = [...entries].sort((a, b) => order.compare(nameOf(a), nameOf(b)) || b.epoch - a.epoch);
    sorted.set(entries, known);
  }
  return known;
}

/** Tags as text: `zone=eu rack=7`. */
export function tagText(tags: Readonly<Record<string, string>>): string {
  return Object.entries(tags)
    .map(([key, value]) => (value === "" ? key : `${key}=${value}`))
    .join(" ");
}

const comparisons: Readonly<
  Record<Exclude<SortKey, "name">, (a: DirectoryEntryAnswer, b: DirectoryEntryAnswer) => number>
> = {
  status: (a, b) => urgency[a.status] - urgency[b.status],
  since: (a, b) => b.since - a.since,
  rtt: (a, b) => (a.rttMs ?? Number.POSITIVE_INFINITY) - (b.rttMs ?? Number.POSITIVE_INFINITY) || 0,
  tags: (a, b) => order.compare(tagText(a.tags), tagText(b.tags)),
};

/** Sorts numbers in names by value: p2 before p10. */
const order = new Intl.Collator("en", { numeric: true });

function has(entry: DirectoryEntryAnswer, term: string): boolean {
  return (
    titleOf(entry).toLowerCase().includes(term) ||
    entry.address.includes(term) ||
    (entry.id?.includes(term) ?? false) ||
    (entry.zone?.toLowerCase().includes(term) ?? false) ||
    (entry.tasks?.some((task) => task.toLowerCase().includes(term)) ?? false) ||
    Object.entries(entry.tags).some(([key, value]) => `${key}=${value}`.toLowerCase().includes(term))
  );
}
