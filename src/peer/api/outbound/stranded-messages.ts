/**
 * `enqueue` succeeds without other peers, because they fetch its messages when they connect. But a process that closes
 * before that takes the messages with it, and would seem to have worked. So they are counted until another peer is in
 * reach, and reported if this one closes while others are missing.
 *
 * A process may also be alone by design, and then loses nothing. How it came to be alone decides:
 *
 * | The other peers | Are missing |
 * |---|---|
 * | Were never configured, or the last one has left gracefully | No |
 * | Are configured, but were never found | Yes, but they may not exist: see {@link Stranding} |
 * | Have crashed, so that their addresses refuse connections | While the member list has them, as they may restart |
 * | Have fallen silent | Until a peer is in reach, because a partition can last for any time |
 */

import { saysGone } from "../../../protocol/core/failure/accuser-quorum.ts";
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import type { PeerState } from "../../../protocol/core/model/record.ts";
import type { ApplicationEvent } from "../events/peer-events.ts";
import type { Schedule } from "../scheduling/schedule.ts";

/** Further topics are not counted. The cause is the same for all, and an application may use any number of them. */
const topicsMax = 16;
/**
 * The time that a new neighbor gets to fetch the messages. Nothing acknowledges that, but anti-entropy begins with the
 * link, and usually needs less than a second.
 */
export const fetchMs = 2_000;

/** The messages that end with a closing peer. */
export interface Stranding {
  /**
   * - `never-joined`: the peer has never reached its seeds or peers. It may be the only process of a deployment that
   *   has room for more.
   * - `cut-off`: it has lost contact with peers that have not left.
   */
  readonly cause: "never-joined" | "cut-off";
  /** The number of messages on each topic. */
  readonly counts: ReadonlyMap<string, number>;
}

/** Observers keep no messages for others, and classic peers fetch none. */
function keepsMessages(peer: PeerState | undefined): peer is PeerState & { readonly id: PeerId } {
  return peer?.id !== undefined && !peer.isSelf && !peer.isObserver;
}

/** The messages that a peer has enqueued for everyone, and that no other peer has got. */
export class StrandedMessages {
  readonly #schedule: Schedule;
  readonly #checkSoon: () => void;
  readonly #checkLater: () => void;
  /** By topic. */
  readonly #counts = new Map<string, number>();
  /** When the last of them was counted, by `schedule.now`. Undefined until the next check. */
  #countedAt: number | undefined;
  /** Unretained messages without a receiver, until it is known whether the peer is alone or they have no subscriber. */
  readonly #unretained = new Map<string, number>();
  #expectsNetwork = false;
  /** The peers that were lost since this one last had a neighbor. */
  readonly #lost = new Map<PeerId, "silent" | "crashed">();

  constructor(schedule: Schedule) {
    this.#schedule = schedule;
    this.#checkSoon = schedule.once(() => this.#check());
    this.#checkLater = schedule.once(this.#checkSoon, (run) => schedule.after(fetchMs, run));
  }

  /** Notes that the peer has seeds or peers to join through. */
  expectNetwork(): void {
    this.#expectsNetwork = true;
  }

  /**
   * Counts a message that no peer has acknowledged. Safe to call during a core input.
   *
   * @param lacksSubscribers - whether it is unretained, and was sent to nobody. That is normal while the peer has neighbors
   */
  add(topic: string, lacksSubscribers: boolean): void {
    if (lacksSubscribers) addTo(this.#unretained, topic, 1);
    else this.#count(topic, 1);
    this.#checkSoon();
  }

  /** Takes any event of the core. Safe to call during a core input. */
  heard(event: ApplicationEvent): void {
    if (event.type === "link" || event.type === "join" || event.type === "alive") this.#checkSoon();
    else if (event.type === "leave" || event.type === "dead") this.#schedule.soon(() => this.#onLoss(event.peer));
    else if (event.type === "unlink" && (event.reason === "silent" || event.reason === "unresponsive")) {
      // The neighbor becomes suspect only after a health check, which a closing peer does not wait for.
      const { id } = event.neighbor;
      if (id !== undefined) this.#schedule.soon(() => this.#onLoss(this.#peerOf(id)));
    }
  }

  /** Whether a neighbor may be about to fetch the messages, so that a closing peer should wait. */
  get areBeingFetched(): boolean {
    this.#check();
    return this.#counts.size > 0 && this.#neighbors().length > 0;
  }

  /** What is lost if the peer closes now. */
  get stranding(): Stranding | undefined {
    this.#check();
    const counts = this.#counts;
    const neighbors = this.#neighbors();
    if (counts.size === 0 || neighbors.some(({ hasAnswered }) => hasAnswered)) return undefined;
    if (this.#schedule.runner.call(({ inspection }) => inspection.hasFoundNetwork))
      return neighbors.length > 0 || this.#hasLostPeers() ? { cause: "cut-off", counts } : undefined;
    return this.#expectsNetwork ? { cause: "never-joined", counts } : undefined;
  }

  #count(topic: string, count: number): void {
    addTo(this.#counts, topic, count);
    this.#countedAt = undefined;
  }

  #check(): void {
    if (this.#counts.size + this.#unretained.size + this.#lost.size === 0) return;
    const { now, runner } = this.#schedule;
    const neighbors = this.#neighbors();
    if (neighbors.length === 0) for (const [topic, count] of this.#unretained) this.#count(topic, count);
    else this.#lost.clear();
    this.#unretained.clear();
    this.#countedAt ??= now;
    if (neighbors.length === 0 || this.#counts.size === 0) return;
    const hasHadTime = neighbors.some(({ since, hasAnswered }) => hasAnswered && now - since >= fetchMs);
    if (hasHadTime && !runner.call((core) => core.isUploading(now))) this.#counts.clear();
    else this.#checkLater();
  }

  /** Takes the state of a peer that has fallen silent, died or left. */
  #onLoss(peer: PeerState | undefined): void {
    if (!keepsMessages(peer)) return;
    if (peer.status === "left" || peer.isDraining || this.#neighbors().length > 0) this.#lost.clear();
    else this.#lost.set(peer.id, this.#hasCrashed(peer) ? "crashed" : "silent");
  }

  #hasCrashed({ id, epoch }: PeerState & { readonly id: PeerId }): boolean {
    // The old process of a restarted peer is dead without an accusation.
    if (this.#peerOf(id)?.epoch !== epoch) return true;
    return this.#schedule.runner.call(({ inspection }) => inspection.accusationsOf(id).some(saysGone));
  }

  #hasLostPeers(): boolean {
    if (this.#lost.entries().some(([id, how]) => how === "silent" || this.#peerOf(id)?.status === "dead")) return true;
    const peers = this.#schedule.runner.call((core) => core.peers());
    return peers.some((peer) => keepsMessages(peer) && peer.status === "suspect" && !peer.isDraining);
  }

  /** The neighbors that keep messages, and whether each has been heard since the last message was counted. */
  #neighbors(): { readonly since: number; readonly hasAnswered: boolean }[] {
    const countedAt = this.#countedAt ?? Number.POSITIVE_INFINITY;
    return this.#schedule.runner
      .call((core) => core.neighbors())
      .flatMap(({ id, since }) => {
        const peer = id && this.#peerOf(id);
        return keepsMessages(peer) ? { since, hasAnswered: Math.max(since, peer.seenAt ?? since) >= countedAt } : [];
      });
  }

  #peerOf(id: PeerId): PeerState | undefined {
    return this.#schedule.runner.call((core) => core.peer(id));
  }
}

function addTo(counts: Map<string, number>, topic: string, count: number): void {
  if (counts.has(topic) || counts.size < topicsMax) counts.set(topic, (counts.get(topic) ?? 0) + count);
}
