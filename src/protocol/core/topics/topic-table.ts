/**
 * The topic table records which topics each process uses, as one log of pages per process. Only its owner writes a log.
 *
 * A log begins with a snapshot, and later pages hold changes. Others keep the signed pages as they came, so that they
 * can pass them on. When the changes outweigh the snapshot, the process begins a new log. This is Scuttlebutt's state
 * for each node (van Renesse, Dumitriu, Gough, Thomas, LADIS 2008), with a signature on each step.
 */

import { DigestIndex, hashOf } from "../anti-entropy/digest-index.ts";
import type { PeerId } from "../model/identity.ts";
import type { Members } from "../model/members.ts";
import type { TopicHead, TopicPage } from "../model/message.ts";
import { TopicSet } from "./topic-set.ts";

/** The memory of an indexed entry and of a signed page, excluding the topic strings. */
const entryOverheadBytes = 100;
const pageOverheadBytes = 400;
/** The memory of the largest page: 4,096 entries, in a frame of 64 KiB. */
const pageMaxBytes = 524_288;
/** Memory limit for one topic log: the largest snapshot (56 MiB), plus as much for later changes. */
const logMaxBytes = 134_217_728;
/**
 * Limit for all logs. Further pages are ignored. The `ready()` calls of their writers then stay pending, and
 * `no-responder` may become `timeout`.
 */
const tableMaxBytes = 536_870_912;
/**
 * A few huge logs could fill the table and lock out all others, so a log up to this size is always accepted. The
 * member list's size limit bounds the total.
 */
const smallLogBytes = 16_384;

/** The log of one process. */
interface Log {
  readonly epoch: number;
  /** The pages in consecutive version order, starting with a snapshot. */
  pages: TopicPage[];
  /** An estimate of the log's memory use. */
  bytes: number;
  /** The entries up to the last complete change. Undefined until the first snapshot is whole. */
  topics: TopicSet | undefined;
  /** The version that `topics` has; 0 before that. */
  version: number;
  /** Whether the log is included in the anti-entropy digest. It is while its process is present. */
  isInDigest: boolean;
}

/**
 * Stores the logs of all processes, including this one.
 *
 * Invariants:
 * - A log starts with a snapshot, and its versions are consecutive.
 * - A change that spans several pages takes effect only with the last one.
 * - The digest covers only present processes.
 *
 * Specification: docs/internals/protocol/topics.md#entries-and-pages
 */
export class TopicTable {
  /** The anti-entropy digests of the logs of present processes. */
  readonly versions = new DigestIndex();
  readonly #members: Members;
  readonly #logs = new Map<PeerId, Log>();
  #bytes = 0;

  constructor(members: Members) {
    this.#members = members;
  }

  get(id: PeerId): Readonly<Log> | undefined {
    return this.#logs.get(id);
  }

  /** The topics of a process. Undefined until a whole snapshot has come. */
  topicsOf({ id, epoch }: Pick<TopicHead, "id" | "epoch">): TopicSet | undefined {
    const log = this.#logs.get(id);
    return log?.epoch === epoch ? log.topics : undefined;
  }

  /** The version of the last page stored for a process, or 0 if there is none. */
  lastVersionOf({ id, epoch }: Pick<TopicHead, "id" | "epoch">): number {
    const log = this.#logs.get(id);
    return log?.epoch === epoch ? log.pages.at(-1)!.version : 0;
  }

  /** Whether the log has been applied up to this version, or is obsolete because its peer has restarted. */
  has({ id, epoch, version }: TopicHead): boolean {
    const log = this.#logs.get(id);
    return version <= (log?.epoch === epoch ? log.version : 0) || epoch < (this.#members.get(id)?.epoch ?? 0);
  }

  /** Whether the member list has the record of this process, and it has not left. */
  isOfKnownProcess({ id, epoch }: Pick<TopicHead, "id" | "epoch">): boolean {
    const record = this.#members.get(id);
    return record?.epoch === epoch && !record.hasLeft;
  }

  /** Whether this peer lacks the announced pages and can store them. Also true if their author is not listed yet. */
  lacks(head: TopicHead): boolean {
    if (head.epoch > (this.#members.get(head.id)?.epoch ?? -1)) return true;
    if (!this.isOfKnownProcess(head) || head.version <= this.lastVersionOf(head)) return false;
    const bytes = this.#logs.get(head.id)?.bytes ?? 0;
    return this.#fits(bytes, bytes + pageMaxBytes);
  }

  /** Whether a page can be appended. */
  isNext(page: TopicPage): boolean {
    const last = this.lastVersionOf(page);
    if (!this.isOfKnownProcess(page) || page.version <= last) return false;
    if (!page.isSnapshot && (last === 0 || page.version > last + 1)) return false;
    const before = this.#logs.get(page.id)?.bytes ?? 0;
    return this.#fits(before, (page.isSnapshot ? 0 : before) + memoryOf(page.entries));
  }

  /** Appends a page that {@link isNext}. @returns whether it completes a change */
  append(page: TopicPage): boolean {
    const { id, epoch } = page;
    if (this.#logs.get(id)?.epoch !== epoch) this.#remove(id);
    const log = this.#logs.getOrInsertComputed(id, () => ({
      epoch,
      pages: [],
      bytes: 0,
      topics: undefined,
      version: 0,
      isInDigest: false,
    }));
    this.#setInDigest(id, log, false);
    this.#bytes -= log.bytes;
    if (page.isSnapshot) log.pages = [page];
    else log.pages.push(page);
    log.bytes = (page.isSnapshot ? 0 : log.bytes) + memoryOf(page.entries);
    this.#bytes += log.bytes;
    if (page.isLast) apply(log);
    this.#setInDigest(id, log, this.#members.isPresent(id));
    return page.isLast;
  }

  /** The member list has changed for this peer. A dead process keeps its log, because it may return. */
  memberChanged(id: PeerId): void {
    const log = this.#logs.get(id);
    if (log === undefined) return;
    if (!this.isOfKnownProcess({ id, epoch: log.epoch })) this.#remove(id);
    else this.#setInDigest(id, log, this.#members.isPresent(id));
  }

  /** Drops the logs of processes that the member list has forgotten. */
  prune(): void {
    for (const id of this.#logs.keys()) this.memberChanged(id);
  }

  #fits(beforeBytes: number, afterBytes: number): boolean {
    if (afterBytes <= smallLogBytes) return true;
    return afterBytes <= logMaxBytes && this.#bytes - beforeBytes + afterBytes <= tableMaxBytes;
  }

  #remove(id: PeerId): void {
    const log = this.#logs.get(id);
    if (log === undefined) return;
    this.#setInDigest(id, log, false);
    this.#bytes -= log.bytes;
    this.#logs.delete(id);
    log.topics?.outdate();
  }

  #setInDigest(id: PeerId, log: Log, isInDigest: boolean): void {
    if (log.isInDigest === isInDigest) return;
    log.isInDigest = isInDigest;
    const { version } = log.pages.at(-1)!;
    this.versions.tally(id, hashOf(id, log.epoch, [version]), isInDigest ? 1 : -1);
  }
}

/** An estimate of the memory of a page with these entries. */
export function memoryOf(entries: TopicPage["entries"]): number {
  return entries.reduce((bytes, { topic }) => bytes + entryOverheadBytes + topic.length, pageOverheadBytes);
}

/** The pages of a log from this version on, or all if the log begins later. */
export function* pagesFrom({ pages }: Readonly<Log>, version: number): Generator<TopicPage> {
  for (let i = Math.max(0, version - pages[0]!.version); i < pages.length; i++) yield pages[i]!;
}

function apply(log: Log): void {
  for (const { isSnapshot, entries, version } of pagesFrom(log, log.version + 1)) {
    if (isSnapshot) {
      log.topics?.outdate();
      log.topics = new TopicSet(entries);
    } else log.topics!.change(entries);
    log.version = version;
  }
}
