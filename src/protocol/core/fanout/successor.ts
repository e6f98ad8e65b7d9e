import { intersect, noRanges, subtract } from "../collections/ranges.ts";
import type { ComponentContext } from "../component.ts";
import type { Directory } from "../directory/directory.ts";
import type { Gaps } from "../history/gaps.ts";
import type { RepairSender } from "../history/repair-sender.ts";
import type { Batch, Content, EpochId } from "../model/batch.ts";
import type { Contact, Neighbor } from "../model/identity.ts";
import { epochKey, type InventoryList, type Want } from "../model/message.ts";
import type { Session } from "../session/session.ts";
import type { Sessions } from "../session/sessions.ts";
import { longAgo } from "../timing/timers.ts";
import type { DirectFanout } from "./direct-fanout.ts";
import { type RecentHistory, recentDepartures, recentMessages } from "./recent-news.ts";

/**
 * The direct message that asks "do you stay?". A closing peer refuses all direct messages, so the acknowledgement is
 * the answer. The message expired in 1970, so a peer that doesn't know its topic shows it to no listener. Peers of 2.0
 * know the topic by this name.
 */
export const successorQuestion: Content = {
  topic: "\u0001hearsay/heir",
  payload: new Uint8Array(0),
  note: '{"expiresAt":1}',
};

/** The pause before a peer that has turned this one down as a neighbor is asked again. */
const relinkMs = 25;

/** What the transfer to a successor needs from the other components. */
export interface SuccessorSources {
  readonly sessions: Sessions;
  readonly history: RecentHistory;
  readonly directory: Pick<Directory, "table" | "gossip">;
  readonly fanout: Pick<DirectFanout, "sender">;
  readonly gaps: Pick<Gaps, "ask">;
  readonly repairSender: Pick<RepairSender, "onWant">;
  forceNeighbor(now: number, contact: Contact): void;
}

/** What a closing peer has to hand over. */
export interface HandoverContent {
  /** Its own recent batches, if they are all that it has, and few enough to send unasked. */
  readonly batches: readonly Batch[] | undefined;
  /** Whether a neighbor gets the recent messages of this publisher. */
  includes(publisher: EpochId): boolean;
}

/**
 * One peer that a closing peer has asked to be its successor, and the transfer to it.
 *
 * A neighbor lists what it has, and gets the rest as repairs. Any other peer takes batches only from their publisher.
 * So it is sent this peer's own ones by direct fan-out if that is enough, and is made a neighbor otherwise. Direct
 * fan-out is preferred because a peer has room for only a few neighbors, and may be the successor of hundreds.
 *
 * States:
 * - `asked`: the question is on its way.
 * - `receiving`: the peer stays, but lacks something. When it has everything, it is asked again.
 * - `refused`: it closes too, or is gone.
 * - `done`: it had everything while it was not closing.
 */
export class Successor {
  readonly session: Session;
  state: "asked" | "receiving" | "refused" | "done" = "asked";
  /** Whether the peer has ever answered that it stays. */
  hasAccepted = false;
  readonly #content: HandoverContent;
  readonly #sources: SuccessorSources;
  readonly #io: ComponentContext<never>;
  readonly #changed: (now: number) => void;
  #progressAt: number;
  /** The link on which the transfer has begun, and the messages that this neighbor has not listed yet. */
  #neighbor: Neighbor | undefined;
  readonly #lacking = new Map<string, Want>();
  #awaitsInventory = false;
  /** When the batches were queued for direct fan-out. */
  #sentAt: number | undefined;
  #linkedAt = longAgo;

  /** @param changed - is called when an answer has arrived */
  constructor(
    now: number,
    session: Session,
    content: HandoverContent,
    sources: SuccessorSources,
    io: ComponentContext<never>,
    changed: (now: number) => void,
  ) {
    this.session = session;
    this.#content = content;
    this.#sources = sources;
    this.#io = io;
    this.#changed = changed;
    this.#progressAt = now;
    // A neighbor mostly has everything, and then one round trip settles both questions.
    const neighbor = this.#asNeighbor;
    if (neighbor !== undefined) this.#offer(now, neighbor);
    this.#ask(now);
  }

  /** When the peer was last asked, has answered, or has taken data. */
  get progressAt(): number {
    return Math.max(this.#progressAt, this.hasAccepted ? this.session.progressAt : longAgo);
  }

  /** Whether the peer may still become the successor. */
  get isOpen(): boolean {
    return this.state !== "refused" && this.session.isListed;
  }

  /** Continues the transfer. @param isLate - whether it has made no progress for a while */
  step(now: number, isLate: boolean): void {
    if (this.state !== "receiving") return;
    const neighbor = this.#asNeighbor;
    const { batches } = this.#content;
    const { session } = this;
    if (this.#hasAll) this.#ask(now);
    else if (neighbor !== undefined) this.#offer(now, neighbor);
    else if (batches !== undefined && this.#sentAt === undefined && session.link !== undefined) {
      this.#sentAt = now;
      session.broadcastOut.zonePath.fallBack(now);
      for (const batch of batches) this.#sources.fanout.sender.send(now, batch, true, false, [session]);
      session.broadcastOut.release(now);
    }
    // A peer that doesn't have this one's record yet acknowledges no batch. A neighbor is sent that record.
    else if ((batches === undefined || isLate) && now >= this.#linkedAt + relinkMs) {
      this.#linkedAt = now;
      this.#sources.forceNeighbor(now, session.process);
    }
    session.broadcastOut.askForAck();
  }

  /** Sends the neighbor what its inventory lacks. */
  onInventory(now: number, neighbor: Neighbor, { epochs }: InventoryList): void {
    if (neighbor !== this.#neighbor || this.state === "refused") return;
    this.#awaitsInventory = false;
    for (const item of epochs) {
      const want = this.#lacking.get(epochKey(item));
      if (want === undefined) continue;
      if (intersect(want.seqs, item.seen).length > 0) this.#progressAt = now;
      const seqs = subtract(want.seqs, item.seen);
      if (seqs.length > 0) this.#lacking.set(epochKey(item), { ...want, seqs });
      else this.#lacking.delete(epochKey(item));
    }
    if (this.#lacking.size === 0) this.#changed(now);
  }

  get #asNeighbor(): Neighbor | undefined {
    const { id, epoch } = this.session.process;
    return this.#io.neighbors.find((one) => one.contact.id === id && one.epoch === epoch);
  }

  get #hasAll(): boolean {
    const { link, reach, broadcastOut } = this.session;
    // The news of this peer's departure needs a connection. The question doesn't, because neighbors can relay it.
    if (link === undefined && this.#asNeighbor === undefined) return false;
    if (this.#neighbor !== undefined && this.#lacking.size === 0) return true;
    const { batches } = this.#content;
    if (batches?.length === 0) return this.#asNeighbor === undefined;
    // The queue of a peer that has stopped answering is emptied too.
    return this.#sentAt !== undefined && reach === "healthy" && broadcastOut.queue.size === 0;
  }

  #ask(now: number): void {
    this.state = "asked";
    this.#progressAt = now;
    const contents = [successorQuestion];
    const question = { kind: "message", about: 0, orderingKey: "none", isControl: true, contents } as const;
    this.session.reliableOut.send(now, { ...question, publishedAt: now }, (then, isAcked) => {
      this.state = !isAcked ? "refused" : this.#hasAll ? "done" : "receiving";
      this.hasAccepted ||= isAcked;
      this.#progressAt = then;
      this.#changed(then);
    });
  }

  /** Tells a neighbor of the departures, and asks for its inventory. Later calls first send what that has lacked. */
  #offer(now: number, neighbor: Neighbor): void {
    const { history, directory, gaps, repairSender } = this.#sources;
    if (neighbor !== this.#neighbor) {
      this.#neighbor = neighbor;
      this.#progressAt = now;
      this.#lacking.clear();
      for (const want of recentMessages(now, history, this.#content.includes)) this.#lacking.set(epochKey(want), want);
      // A batch is accepted only after its publisher's record.
      directory.gossip.sendEntries(
        now,
        neighbor,
        new Set([...recentDepartures(now, directory.table), ...this.#origins]),
      );
    } else if (this.#awaitsInventory) return;
    else {
      for (const [key, want] of this.#lacking) {
        const kept = history.epoch(want.origin, want.epoch)?.kept.bounds ?? noRanges;
        if (intersect(want.seqs, kept).length === 0) this.#lacking.delete(key);
        else repairSender.onWant(now, neighbor, want);
      }
    }
    this.#awaitsInventory = this.#lacking.size > 0;
    gaps.ask(neighbor, this.#origins);
  }

  get #origins(): EpochId["origin"][] {
    return [...new Set(Array.from(this.#lacking.values(), ({ origin }) => origin))];
  }
}
