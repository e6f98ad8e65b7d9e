/**
 * Sends neighbors the pages that they lack, as fast as their links drain. Polls and acks travel in the same frames.
 *
 * Small changes are pushed. For a large one, only the latest version number (the head) is sent, and the neighbor
 * requests the pages: see `topic-fetch.ts`.
 */

import type { ComponentContext } from "../component.ts";
import { capabilitiesOf } from "../model/capabilities.ts";
import type { Neighbor, PeerId } from "../model/identity.ts";
import { listMax, type Poll, type PollAck, type TopicHead, type TopicPage } from "../model/message.ts";
import { proofBytes } from "../model/record.ts";
import { Throttle } from "../timing/rate-limits.ts";
import type { Timer } from "../timing/timers.ts";
import { pagesFrom, type TopicTable } from "./topic-table.ts";

/** Size limit for the pages of one frame. The wire allows 65,536 bytes, and a page has 32 KiB at most. */
const framePagesMaxBytes = 49_152;
/** Limit for each of a frame's lists of heads, requests, polls and acks. An item takes at most 41 bytes. */
const frameItemsMax = 96;
/** Changes up to this size, a few hundred topics, are pushed: duplicates then cost less than a round trip per hop. */
const pushedMaxBytes = 8_192;
/** Limit for the page bytes sent to one neighbor at once, because the driver reports congestion only afterward. */
const turnMaxBytes = 262_144;
/** How many frames are sent without delay after a quiet period. One poll's acks arrive in about that many waves. */
const burst = 10;
/** Pages get a smaller burst, because in a mass start every process writes one at the same time. */
const pagesBurst = 3;

/** The data queued for one neighbor. */
interface Due {
  /** For each log to push: the first version that the neighbor may lack. */
  readonly pushed: Map<PeerId, number>;
  /** For each log that the neighbor has requested: the next version to send. */
  readonly wanted: Map<PeerId, number>;
  /** Our unsent requests for the neighbor's pages. */
  readonly wants: Map<PeerId, TopicHead>;
  readonly polls: Poll[];
  readonly acks: PollAck[];
}

/** The part of a frame that comes from the table. */
interface Load {
  readonly pages: TopicPage[];
  readonly heads: TopicHead[];
  bytes: number;
}

/** An upper limit for the size of a topic in a page: UTF-8 takes at most three bytes for a code unit. */
export function entryBytes(topic: string): number {
  return 10 + Math.min(255, 3 * topic.length);
}

function pageBytes({ entries }: TopicPage): number {
  return entries.reduce((bytes, { topic }) => bytes + entryBytes(topic), 48 + proofBytes);
}

/**
 * Queues and sends `topics` frames. It stores log positions rather than pages, so a congested neighbor costs at most a
 * few entries per log.
 *
 * Specification: docs/internals/protocol/topics.md#propagation
 */
export class TopicFeed {
  readonly #table: TopicTable;
  readonly #io: ComponentContext<never>;
  readonly #timer: Timer;
  readonly #throttle = new Throttle(burst);
  /** The data queued for each neighbor that supports the topic table. */
  readonly #due = new Map<Neighbor, Due>();

  /** The owner must call {@link flush} when the timer `send-topics` fires. */
  constructor(table: TopicTable, io: ComponentContext<never>) {
    this.#table = table;
    this.#io = io;
    this.#timer = io.timers.get("send-topics");
  }

  neighborUp(neighbor: Neighbor): void {
    if (!capabilitiesOf(neighbor).topicTable) return;
    this.#due.set(neighbor, { pushed: new Map(), wanted: new Map(), wants: new Map(), polls: [], acks: [] });
  }

  neighborDown(neighbor: Neighbor): void {
    this.#due.delete(neighbor);
  }

  /** Passes a new page on to all neighbors but `from`. */
  spreadPage(now: number, { id, version }: TopicPage, from?: Neighbor): void {
    const dueAt = this.#throttle.nextAt(now, pagesBurst);
    // Only a first page may be delayed under load. Callers notice that it is missing and wait, but they cannot notice a
    // missing later page.
    const at = version === 1 ? this.#io.load.coalesce(dueAt) : dueAt;
    for (const [neighbor, due] of this.#due) {
      if (neighbor === from) continue;
      const versions = due.wanted.has(id) ? due.wanted : due.pushed;
      // A restarted process numbers its pages from 1 again, so the new version may be lower than the queued one.
      versions.set(id, Math.min(version, versions.get(id) ?? version));
      this.#timer.setBy(at);
    }
  }

  /** A neighbor has a log up to this head. If that is all we have, the pending push is canceled. */
  onHead(neighbor: Neighbor, head: TopicHead): void {
    const isAll = this.#table.get(head.id)?.epoch === head.epoch && this.#table.lastVersionOf(head) <= head.version;
    if (isAll) this.#due.get(neighbor)?.pushed.delete(head.id);
  }

  /** Asks a neighbor for the pages that follow `head`. */
  want(now: number, neighbor: Neighbor, head: TopicHead): void {
    this.#due.get(neighbor)?.wants.set(head.id, head);
    this.sendSoon(now);
  }

  /** Handles a neighbor's request for the pages that follow the given log position. */
  onWant(now: number, neighbor: Neighbor, { id, epoch, version }: TopicHead): void {
    const due = this.#due.get(neighbor);
    if (due === undefined || this.#table.get(id)?.epoch !== epoch) return;
    due.pushed.delete(id);
    due.wanted.set(id, version + 1);
    this.sendSoon(now);
  }

  /** Passes a poll on to all neighbors but `from`. */
  spreadPoll(now: number, poll: Poll, from?: Neighbor): void {
    for (const [neighbor, { polls }] of this.#due) if (neighbor !== from && polls.length < listMax) polls.push(poll);
    this.sendSoon(now);
  }

  sendAck(now: number, neighbor: Neighbor, ack: PollAck): void {
    const due = this.#due.get(neighbor);
    // Dropping an ack is safe, because the poller retries or, for a `read`, times out.
    if (due === undefined || due.acks.length >= listMax * listMax) return;
    due.acks.push(ack);
    this.sendSoon(now);
  }

  /** Queues entire logs for a neighbor, and starts sending at once. @returns the bytes sent so far */
  sendLogs(now: number, neighbor: Neighbor, ids: Iterable<PeerId>): number {
    const due = this.#due.get(neighbor);
    if (due === undefined) return 0;
    for (const id of ids) if (this.#table.get(id) !== undefined && !due.wanted.has(id)) due.pushed.set(id, 0);
    return this.#send(now, neighbor, due);
  }

  /** @param holdMs - the pause between sends while changes keep coming */
  flush(now: number, holdMs: number): void {
    this.#timer.clear();
    this.#throttle.passed(now, holdMs);
    for (const [neighbor, due] of this.#due) this.#send(now, neighbor, due);
  }

  sendSoon(now: number): void {
    this.#timer.setBy(this.#throttle.nextAt(now));
  }

  #send(now: number, { link, isCongested }: Neighbor, due: Due): number {
    if (isCongested) return 0;
    let sentBytes = 0;
    while (sentBytes < turnMaxBytes) {
      const load: Load = { pages: [], heads: [], bytes: 0 };
      this.#addPushed(load, due.pushed);
      this.#addWanted(load, due.wanted);
      const { pages, heads } = load;
      const wants = [...due.wants.values()].slice(0, frameItemsMax);
      for (const { id } of wants) due.wants.delete(id);
      const [polls, acks] = [due.polls.splice(0, frameItemsMax), due.acks.splice(0, frameItemsMax)];
      if (pages.length + heads.length + wants.length + polls.length + acks.length === 0) return sentBytes;
      this.#io.send(link, { type: "topics", pages, heads, wants, polls, acks });
      sentBytes += load.bytes;
    }
    this.#timer.setBy(now + 1);
    return sentBytes;
  }

  #addPushed(load: Load, pushed: Map<PeerId, number>): void {
    for (const [id, version] of pushed) {
      if (load.bytes + pushedMaxBytes > framePagesMaxBytes || load.heads.length === frameItemsMax) return;
      pushed.delete(id);
      const log = this.#table.get(id);
      if (log === undefined) continue;
      const pages: TopicPage[] = [];
      let bytes = 0;
      for (const page of pagesFrom(log, version)) {
        pages.push(page);
        bytes += pageBytes(page);
        if (bytes > pushedMaxBytes) break;
      }
      if (bytes > pushedMaxBytes) load.heads.push({ id, epoch: log.epoch, version: log.pages.at(-1)!.version });
      else {
        load.pages.push(...pages);
        load.bytes += bytes;
      }
    }
  }

  #addWanted(load: Load, wanted: Map<PeerId, number>): void {
    for (const [id, version] of wanted) {
      const log = this.#table.get(id);
      for (const page of log === undefined ? [] : pagesFrom(log, version)) {
        const bytes = pageBytes(page);
        if (load.pages.length > 0 && load.bytes + bytes > framePagesMaxBytes) {
          wanted.set(id, page.version);
          return;
        }
        load.pages.push(page);
        load.bytes += bytes;
      }
      wanted.delete(id);
    }
  }
}
