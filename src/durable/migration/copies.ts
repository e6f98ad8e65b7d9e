/**
 * Decides from which old copy a queue or store continues. In 2.0, each name had voters of its own, and a call was confirmed
 * once a majority of them had it. So the most advanced copy of any majority has every confirmed call, and a minority may
 * have anything from all to nothing.
 */
import { type Contents, noVoters } from "./contents.ts";
import type { OldVoter, Span, VoterList } from "./records.ts";

/** A history forgets its oldest terms beyond this many. */
const spansMax = 32;
const catalogLabel = "label:queue/";

/** Says how far the log of a queue had come when it was deleted. */
export interface Tombstone {
  readonly name: string;
  readonly lineage: string;
  readonly term: number;
  readonly position: number;
}

/** What one directory has of a name. */
export interface Copy {
  readonly name: string;
  /**
   * - `whole`: it has all that the queue had at some time.
   * - `damaged`: parts of it are lost, so it may lack calls that it has acknowledged.
   * - `partial`: it was being filled for the first time.
   * - `standby`: it has only the settings.
   * - `entry`: it is only an entry in a catalog, which says that the name exists.
   * - `unusable`: see {@link error}.
   */
  readonly kind: "whole" | "damaged" | "partial" | "standby" | "entry" | "unusable";
  readonly error?: string | undefined;
  readonly network?: string | undefined;
  /** Its ID among the voters. */
  readonly id: string;
  readonly list: VoterList;
  readonly history: readonly Span[];
  readonly replicaCount: number;
  /** The number of its jobs or keys. */
  readonly items: number;
  /** Whether it has ever had a job or a key, or has a setting or a schedule. */
  readonly isUsed: boolean;
  /** Whether the queue was obliterated, and has stayed empty. */
  readonly isErased: boolean;
  /** Tells its file from the others. */
  readonly fingerprint: string;
  /** See `Note.promisedTo`. */
  readonly promisedTo?: string | undefined;
}

/** What is remembered of the copy from which a name was imported. */
export interface Origin extends Pick<Copy, "history" | "fingerprint"> {
  /** The deployment that has imported it. Empty if the queue had been obliterated. */
  readonly deployment: string;
  readonly services: readonly string[];
  readonly lineage: string;
  /** The `since` of its list, if that needed a majority. */
  readonly bindingSince?: number | undefined;
}

/** What some copies of one name allow. */
export interface Choice<Found extends Copy> {
  /** The latest voters. */
  readonly list: VoterList;
  /** The copies that belong to that list's queue, and not to another of the same name. */
  readonly copies: readonly Found[];
  /** The most advanced of them that can be read. */
  readonly best: Found | undefined;
  /** What is missing before {@link best} is sure to have every confirmed call. It continues "it waits for". */
  readonly wait: string | undefined;
}

/** A copy that says nothing, apart from that the name exists. */
export function blankCopy(name: string, kind: Copy["kind"]): Copy {
  return {
    name,
    kind,
    id: "",
    list: noVoters,
    history: [],
    replicaCount: 0,
    items: 0,
    isUsed: false,
    isErased: false,
    fingerprint: "",
  };
}

/** Describes a file. */
export function copyOf(name: string, contents: Contents, fingerprint: string): Copy {
  const { condition, history, isCleared, entries, pause } = contents;
  const items = contents.jobs().reduce((count) => count + 1, contents.keys.size);
  const isSetting = (entry: string): boolean =>
    /^(?:setting|schedule|label):/.test(entry) && entry !== "label:hearsay.db";
  const hasSettings = pause.isPaused || entries.values().some((entry) => entry.value !== "" && isSetting(entry.name));
  const isPartial = history.at(-1)?.term === 0;
  return {
    name,
    kind: condition === "damaged" ? "damaged" : isCleared ? "standby" : isPartial ? "partial" : "whole",
    network: contents.network,
    id: contents.copyId,
    list: contents.voters,
    history,
    replicaCount: contents.replicaCount,
    items,
    isUsed: contents.hasPast || hasSettings,
    isErased: entries.has("label:hearsay.erased") && items === 0 && !hasSettings,
    fingerprint,
  };
}

/** Whether a name is that of a *catalog*: a queue without jobs, in which a service of 2.0 has listed its queues. */
export function isCatalog(name: string): boolean {
  return /^hearsay\/catalog(?:\/|$)/.test(name);
}

/** The names that a catalog lists. */
export function entriesOf(catalog: Contents): Copy[] {
  const labels = catalog.entries.values().filter(({ name, value }) => name.startsWith(catalogLabel) && value !== "");
  return Array.from(labels, ({ name, value }) => {
    const { voters: list, history } = JSON.parse(JSON.parse(value));
    return { ...blankCopy(name.slice(catalogLabel.length), "entry"), list, history };
  });
}

/** Whether nothing could continue without a majority of these voters. */
export function isBinding({ voters, mark, since }: VoterList): boolean {
  const isMarked = mark !== undefined && (mark.since ?? mark.provisionalSince) === since;
  return isMarked || voters.filter(({ kind }) => kind === "directory").length >= 3;
}

/** The voters of the queue's own service, which is the one that opened it first. The others only made up the number. */
export function ownVotersOf({ voters, services = [] }: VoterList): OldVoter[] {
  const stored = voters.filter(({ kind }) => kind === "directory" || kind === "file");
  const first = services.find((service) => stored.some((voter) => voter.services?.includes(service)));
  return first === undefined ? stored : stored.filter((voter) => voter.services?.includes(first));
}

/** The voters for which none of these copies can speak. */
export function missingAmong(voters: readonly OldVoter[], copies: readonly Copy[]): OldVoter[] {
  return voters.filter(
    ({ id }) => !copies.some((copy) => copy.id === id && copy.kind !== "partial" && copy.kind !== "unusable"),
  );
}

/** Orders by numbers, of which the first that differs decides. The highest come first. */
function sortedBy<Item>(items: readonly Item[], rankOf: (item: Item) => readonly (number | boolean)[]): Item[] {
  return items.toSorted((one, other) => {
    const ranks = rankOf(other);
    return rankOf(one).reduce<number>((order, rank, at) => order || Number(ranks[at]) - Number(rank), 0);
  });
}

/** Whether a copy has outlived its queue: it knows of no call that was confirmed after the deletion. */
function isDeleted({ name, list, history }: Copy, tombstones: readonly Tombstone[]): boolean {
  const last = history.findLast(({ confirmed }) => confirmed > 0) ?? { term: list.term, confirmed: 0 };
  return tombstones.some(
    (one) =>
      one.name === name && one.lineage === list.lineage && (last.term - one.term || last.confirmed - one.position) <= 0,
  );
}

/** @returns undefined if the name was deleted, or never came to exist */
export function choose<Found extends Copy>(
  found: readonly Found[],
  tombstones: readonly Tombstone[],
): Choice<Found> | undefined {
  const isBlank = ({ kind, list, isUsed }: Copy): boolean => kind === "whole" && list.lineage === "" && !isUsed;
  const live = found.filter((copy) => !isBlank(copy) && !isDeleted(copy, tombstones));
  // Files before release 0.8 name no lineage, nor do some damaged ones.
  const lineages = new Set(live.map(({ list }) => list.lineage));
  if (lineages.size > 1) lineages.delete("");
  const choices = Array.from(lineages, (lineage) =>
    choiceAmong(found.filter(({ list }) => list.lineage === lineage || list.lineage === "")),
  );
  // Two queues of one name were founded apart. The one that could run is the one that was in use.
  return sortedBy(choices, ({ copies, wait, list }) => {
    const isUsed = copies.some((copy) => copy.isUsed && copy.list.lineage === list.lineage);
    return [isUsed && wait === undefined, isUsed, wait !== undefined, list.term];
  })[0];
}

/** The latest list among some copies, and what these allow under it. */
export function choiceAmong<Found extends Copy>(
  copies: readonly Found[],
  list: VoterList = latestOf(copies),
): Choice<Found> {
  const files = copies.filter(({ kind }) => kind !== "entry" && kind !== "unusable");
  const [best] = sortedBy(files, ({ kind, list, history, isUsed, items }) => {
    const { term = 0, position = 0 } = history.at(-1) ?? {};
    // A recovery raises `since`. Its copy wins, even if the voters that it gave up have run for longer.
    return [
      kind === "whole" || kind === "damaged",
      term > 0,
      list.since,
      term,
      position,
      isUsed,
      kind !== "damaged",
      items,
    ];
  });
  return { list, copies, best, wait: waitOf(list, copies, best) };
}

function latestOf(copies: readonly Copy[]): VoterList {
  const lists = copies.map(({ list }) => list);
  return sortedBy(lists, ({ lineage, since, term, index }) => [lineage !== "", since, term, index])[0] ?? noVoters;
}

function waitOf(list: VoterList, copies: readonly Copy[], best: Copy | undefined): string | undefined {
  const error = copies.find((copy) => copy.error !== undefined)?.error;
  const placesOf = (voters: readonly OldVoter[]): string =>
    `last seen at ${voters.map(({ address }) => address).join(", ")}${error === undefined ? "" : `; ${error}`}`;
  if (isBinding(list)) {
    const missing = missingAmong(list.voters, copies);
    const lacking = missing.length - ((list.voters.length - 1) >> 1);
    if (lacking > 0) return `${lacking} more of its ${list.voters.length} voters (${placesOf(missing)})`;
  } else {
    if (error !== undefined) return `a file that can't be used (${error})`;
    // Any replica may have continued by itself. One in memory has ended with its process, and a damaged one has no ID.
    const missing = missingAmong(list.voters, copies).filter(
      ({ kind, isExcused }) => kind !== "temporary" && !isExcused,
    );
    if (missing.length > copies.filter(({ kind }) => kind === "damaged").length)
      return `its other replicas (${placesOf(missing)})`;
    const [files, known] = [copies.filter(({ kind }) => kind !== "entry").length, best?.replicaCount ?? 0];
    if (files < known && !list.voters.some(({ kind }) => kind === "temporary"))
      return `${known - files} more of its ${known} replicas, any of which may have continued it`;
  }
  return best?.kind === "whole" || best?.kind === "damaged" ? undefined : "a replica that has all of its data";
}

/** What is remembered of an import. Without a copy, the name has begun empty. */
export function originOf(copy: Copy | undefined, deployment: string, services: readonly string[]): Origin {
  const { list, history, fingerprint } = copy ?? blankCopy("", "entry");
  return {
    deployment,
    services,
    lineage: list.lineage,
    bindingSince: isBinding(list) ? list.since : undefined,
    history,
    fingerprint,
  };
}

/** Whether a copy may have confirmed calls that the imported one lacked. */
export function hasDiverged({ list, history, items, isUsed, kind, fingerprint }: Copy, origin: Origin): boolean {
  if (fingerprint === origin.fingerprint || kind === "standby" || (items === 0 && !isUsed)) return false;
  // If a majority has decided every change from one list to the other, the two copies have followed one log.
  const isOneLog = list.lineage === origin.lineage && list.since === origin.bindingSince && isBinding(list);
  const confirmed = history.filter((span) => span.confirmed > 0);
  const isImported = (span: Span): boolean => {
    const same = origin.history.find(({ term, leader }) => term === span.term && leader === span.leader);
    if (same !== undefined) return same.position >= span.confirmed;
    const isForgotten = origin.history.length === spansMax && span.term <= origin.history[0]!.term;
    return isForgotten && (isOneLog || span !== confirmed.at(-1));
  };
  return history.length === 0 ? !isOneLog : !confirmed.every(isImported);
}
