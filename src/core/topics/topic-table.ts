/**
 * The table of who serves what: for each process a log of pages, which only that process writes.
 *
 * A log begins with a snapshot, and later pages hold changes. Others keep the signed pages as they came, so that they
 * can pass them on. When the changes outweigh the snapshot, the process begins a new log. This is Scuttlebutt's state
 * for each node (van Renesse, Dumitriu, Gough, Thomas, LADIS 2008), with a signature on each step.
 */
import type { PeerId } from "../identity.js";
import type { Members } from "../members.js";
import type { TopicPage } from "../message.js";
import { hashOf, Versions } from "../sync/versions.js";
import { toldMax, workersMax } from "./own-topics.js";
import { TopicSet } from "./topic-set.js";

/** A page takes about as much memory as this many entries, for its signature and its head. */
export const pageWeight = 4;
/** Limit for one log, in entries. An honest process begins a new one at twice its size. */
const logWeightMax = 3 * (2 * toldMax + workersMax);
/** Limit for all logs, in entries: some 500 MB. Further pages are ignored. */
const tableWeightMax = 4_194_304;

/** The log of one process. */
export interface TopicLog {
  readonly epoch: number;
  /** With consecutive versions. The first one begins a snapshot. */
  readonly pages: readonly TopicPage[];
  readonly weight: number;
  /** The entries up to the last complete change. Undefined until the first snapshot is whole. */
  readonly topics: TopicSet | undefined;
  /** The version that `topics` has; 0 before that. */
  readonly version: number;
}

interface Log extends TopicLog {
  pages: TopicPage[];
  weight: number;
  topics: TopicSet | undefined;
  version: number;
  /** Whether it counts in comparisons: its process is present. */
  isCompared: boolean;
}

/** What to do with a page. `gap`: pages before it are missing. */
export type PagePlace = "next" | "gap" | "useless";

/** The logs that one peer holds, its own included. */
export class TopicTable {
  /** Versions of the logs of present processes. */
  readonly versions = new Versions();
  readonly #members: Members;
  readonly #logs = new Map<PeerId, Log>();
  /** Present processes that say that they have a neighbor of an older release. */
  readonly #besideLegacy = new Set<PeerId>();
  #weight = 0;

  constructor(members: Members) {
    this.#members = members;
  }

  /** Whether a peer of an older release is in the network. Such a peer passes no pages on, so logs may be stale. */
  get isMixed(): boolean {
    return this.#besideLegacy.size > 0;
  }

  get(id: PeerId): TopicLog | undefined {
    return this.#logs.get(id);
  }

  placeOf(page: TopicPage): PagePlace {
    const record = this.#members.get(page.id);
    if (record?.epoch !== page.epoch || record.hasLeft) return "useless";
    const log = this.#logs.get(page.id);
    const last = log?.epoch === page.epoch ? log.pages.at(-1)!.version : 0;
    if (page.version <= last) return "useless";
    if (!page.isSnapshot && (last === 0 || page.version > last + 1)) return "gap";
    const [before, weight] = [log?.weight ?? 0, weightOf(page)];
    const after = page.isSnapshot ? weight : before + weight;
    return after > logWeightMax || this.#weight - before + after > tableWeightMax ? "useless" : "next";
  }

  /** Appends a page that is `next`. @returns whether it completes a change */
  append(page: TopicPage): boolean {
    const { id, epoch } = page;
    if (this.#logs.get(id)?.epoch !== epoch) this.#remove(id);
    const log = this.#logs.get(id) ?? { epoch, pages: [], weight: 0, topics: undefined, version: 0, isCompared: false };
    this.#logs.set(id, log);
    this.#compare(id, log, false);
    this.#weight -= log.weight;
    if (page.isSnapshot) log.pages = [page];
    else log.pages.push(page);
    log.weight = (page.isSnapshot ? 0 : log.weight) + weightOf(page);
    this.#weight += log.weight;
    if (page.isLast) apply(log);
    this.#compare(id, log, this.#members.isPresent(id));
    return page.isLast;
  }

  /** The directory has changed for this peer. A dead process keeps its log, because it may return. */
  memberChanged(id: PeerId): void {
    const log = this.#logs.get(id);
    if (log === undefined) return;
    const record = this.#members.get(id);
    if (record?.epoch !== log.epoch || record.hasLeft) this.#remove(id);
    else this.#compare(id, log, this.#members.isPresent(id));
  }

  /** Drops the logs of processes that the directory has forgotten. */
  prune(): void {
    for (const id of this.#logs.keys()) this.memberChanged(id);
  }

  #remove(id: PeerId): void {
    const log = this.#logs.get(id);
    if (log === undefined) return;
    this.#compare(id, log, false);
    this.#weight -= log.weight;
    this.#logs.delete(id);
  }

  #compare(id: PeerId, log: Log, isCompared: boolean): void {
    if (log.isCompared === isCompared) return;
    log.isCompared = isCompared;
    const { version, hasLegacyNeighbor } = log.pages.at(-1)!;
    if (isCompared) this.versions.add(id, hashOf(id, log.epoch, [version]));
    else this.versions.remove(id, hashOf(id, log.epoch, [version]));
    if (isCompared && hasLegacyNeighbor) this.#besideLegacy.add(id);
    else this.#besideLegacy.delete(id);
  }
}

function weightOf({ entries }: TopicPage): number {
  return pageWeight + entries.length;
}

/** The pages of a log from this version on, or all if the log begins later. */
export function pagesFrom({ pages }: TopicLog, version: number): TopicPage[] {
  return pages.slice(Math.max(0, version - pages[0]!.version));
}

function apply(log: Log): void {
  for (const { isSnapshot, entries, version } of pagesFrom(log, log.version + 1)) {
    if (isSnapshot) log.topics = new TopicSet(entries);
    else log.topics!.change(entries);
    log.version = version;
  }
}
