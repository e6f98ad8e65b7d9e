/** Sends neighbors the pages that they lack, as fast as their links drain. Polls and acks travel in the same frames. */
import { isCapable, type Neighbor, type PeerId } from "../identity.js";
import { listMax, type Poll, type PollAck, type TopicPage, topicsCapability } from "../message.js";
import { Throttle } from "../pace.js";
import type { PartIo } from "../part.js";
import { proofBytes } from "../record.js";
import type { Timer } from "../timers.js";
import { pagesFrom, type TopicTable } from "./topic-table.js";

/** Size limit for the pages of one frame. The wire allows 65,536 bytes, and a page has 32 KiB at most. */
const framePagesMaxBytes = 49_152;
/** Polls and acks of one frame, each. They take at most 32 bytes. */
const framePollsMax = 192;
/** Pages for one neighbor in one turn. The driver reports congestion only after the turn. */
const turnMaxBytes = 262_144;
/** Frames that go out at once after a quiet time. The acks of one poll come in about as many waves. */
const burst = 10;

/** What waits for one neighbor. */
interface Due {
  /** The first version to send of each log. */
  readonly logs: Map<PeerId, number>;
  readonly polls: Poll[];
  readonly acks: PollAck[];
  isCongested: boolean;
}

/** An upper limit for the size of a topic in a page: UTF-8 takes at most three bytes for a code unit. */
export function entryBytes(topic: string): number {
  return 10 + Math.min(255, 3 * topic.length);
}

function pageBytes({ entries }: TopicPage): number {
  return entries.reduce((bytes, { topic }) => bytes + entryBytes(topic), 48 + proofBytes);
}

/** The sending side of one peer's table of topics. */
export class TopicFeed {
  readonly #table: TopicTable;
  readonly #io: PartIo<never>;
  readonly #holdMs: () => number;
  readonly #timer: Timer;
  readonly #throttle = new Throttle(burst);
  /** Only neighbors that know the table. */
  readonly #due = new Map<Neighbor, Due>();

  /** @param holdMs - the pause between sends while changes keep coming. The owner handles the timer `send-topics` */
  constructor(table: TopicTable, holdMs: () => number, io: PartIo<never>) {
    this.#table = table;
    this.#holdMs = holdMs;
    this.#io = io;
    this.#timer = io.timers.get("send-topics");
  }

  neighborUp(neighbor: Neighbor): void {
    if (!isCapable(neighbor, topicsCapability)) return;
    this.#due.set(neighbor, { logs: new Map(), polls: [], acks: [], isCongested: false });
  }

  neighborDown(neighbor: Neighbor): void {
    this.#due.delete(neighbor);
  }

  congested(now: number, neighbor: Neighbor, isCongested: boolean): void {
    const due = this.#due.get(neighbor);
    if (due !== undefined) due.isCongested = isCongested;
    if (!isCongested) this.#sendSoon(now);
  }

  /** Passes a new page on to all neighbors but `from`. */
  spreadPage(now: number, { id, version }: TopicPage, from?: Neighbor): void {
    for (const [neighbor, { logs }] of this.#due) {
      if (neighbor === from || logs.has(id)) continue;
      logs.set(id, version);
      this.#sendSoon(now);
    }
  }

  /** A neighbor has sent a page that this peer has, too. It need not get that page back. */
  heardTwice(neighbor: Neighbor, { id, epoch, version }: TopicPage): void {
    const last = this.#table.get(id)?.pages.at(-1);
    if (last?.epoch === epoch && last.version === version) this.#due.get(neighbor)?.logs.delete(id);
  }

  /** Passes a poll on to all neighbors but `from`. */
  spreadPoll(now: number, poll: Poll, from?: Neighbor): void {
    for (const [neighbor, { polls }] of this.#due) if (neighbor !== from && polls.length < listMax) polls.push(poll);
    this.#sendSoon(now);
  }

  sendAck(now: number, neighbor: Neighbor, ack: PollAck): void {
    const due = this.#due.get(neighbor);
    // The poller asks again for what is dropped here.
    if (due === undefined || due.acks.length >= listMax * listMax) return;
    due.acks.push(ack);
    this.#sendSoon(now);
  }

  /** Sends whole logs, and begins at once. @returns the bytes that have gone out */
  sendLogs(now: number, neighbor: Neighbor, ids: Iterable<PeerId>): number {
    const due = this.#due.get(neighbor);
    if (due === undefined) return 0;
    // A log that is on its way is not begun again.
    for (const id of ids) if (!(due.isCongested && due.logs.has(id))) due.logs.set(id, 0);
    return this.#send(now, neighbor, due);
  }

  flush(now: number): void {
    this.#timer.clear();
    this.#throttle.passed(now, this.#holdMs());
    for (const [neighbor, due] of this.#due) this.#send(now, neighbor, due);
  }

  #sendSoon(now: number): void {
    this.#timer.setBy(this.#throttle.nextAt(now));
  }

  #send(now: number, { link }: Neighbor, due: Due): number {
    let sentBytes = 0;
    while (!due.isCongested && sentBytes < turnMaxBytes) {
      const { pages, bytes } = this.#takePages(due);
      const [polls, acks] = [due.polls.splice(0, framePollsMax), due.acks.splice(0, framePollsMax)];
      if (pages.length + polls.length + acks.length === 0) return sentBytes;
      this.#io.send(link, { type: "topics", pages, polls, acks });
      sentBytes += bytes;
    }
    if (!due.isCongested) this.#timer.setBy(now + 1);
    return sentBytes;
  }

  #takePages({ logs }: Due): { readonly pages: TopicPage[]; readonly bytes: number } {
    const pages: TopicPage[] = [];
    let bytes = 0;
    for (const [id, version] of logs) {
      const log = this.#table.get(id);
      for (const page of log === undefined ? [] : pagesFrom(log, version)) {
        const size = pageBytes(page);
        if (pages.length > 0 && bytes + size > framePagesMaxBytes) {
          logs.set(id, page.version);
          return { pages, bytes };
        }
        pages.push(page);
        bytes += size;
      }
      logs.delete(id);
    }
    return { pages, bytes };
  }
}
