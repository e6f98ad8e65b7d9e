/** Settled networks, and what their frames say about the table of topics. */
import type { Peer } from "../../../../src/peer/api/peer.ts";
import type { TopicNews, TopicRole } from "../../../../src/protocol/core/model/message.ts";
import { ApiWorld, type ApiWorldOptions } from "../../../support/api/api-world.ts";

type Peers = [Peer, Peer, Peer, Peer, Peer, ...Peer[]];

export class TopicsWorld extends ApiWorld {
  /** The frames of the table, from all peers or to one. */
  news(to?: Peer): TopicNews[] {
    return this.frames.flatMap((frame) =>
      frame.message.type === "topics" && (to === undefined || frame.to === to.address) ? [frame.message] : [],
    );
  }

  /** The value that one peer's table has for a topic of another. Undefined without a log. */
  valueAt(at: Peer, of: Peer, role: TopicRole, topic: string): number | undefined {
    const { epoch } = this.of(of).process.core.self;
    return this.of(at).process.core.topics.of(of.id, epoch)?.match(role, topic);
  }

  /** Lets time pass until something is true. */
  async runUntil(isTrue: () => boolean): Promise<void> {
    for (const end = this.network.now + 10_000; !isTrue(); await this.run(5)) {
      if (this.network.now > end) throw new Error(`never true: ${isTrue}`);
    }
  }

  /** Number of different polls. */
  get polls(): number {
    return new Set(this.news().flatMap(({ polls }) => polls.map(({ nonce }) => nonce))).size;
  }

  /** Number of entries in the pages that a peer was sent. */
  entriesTo(peer: Peer): number {
    return this.news(peer)
      .flatMap(({ pages }) => pages)
      .reduce((sum, { entries }) => sum + entries.length, 0);
  }

  /** The addresses of the peers that were sent anything other than gossip. */
  get addressed(): string[] {
    const types = ["direct", "straight", "straight-receipt", "interest"];
    return [...new Set(this.frames.filter(({ message }) => types.includes(message.type)).map(({ to }) => to))].sort();
  }

  /** Changes the frames of the table on their way. */
  alterNews(change: (news: TopicNews) => Partial<TopicNews>): void {
    this.alter = (message) => (message.type === "topics" ? { ...message, ...change(message) } : message);
  }

  /** The result of a promise, and the time that it took. */
  async timed<Result>(promise: Promise<Result>): Promise<[result: Result, tookMs: number]> {
    const start = this.network.now;
    return [await this.until(promise), this.network.now - start];
  }
}

/** Peers that have known each other for some seconds. */
export async function settled(size: number, options: ApiWorldOptions = {}) {
  const world = new TopicsWorld(options);
  for (let place = 0; place < size; place++) {
    world.start(place, place === 0 ? [] : [0, place - 1]);
    await world.run(20);
  }
  await world.until(Promise.all(world.peers.map((peer) => peer.ready({ atLeast: size }))));
  await world.run(6_000);
  world.frames = [];
  return { world, peers: world.peers as Peers };
}

export function idsOf(peers: readonly { readonly id: string }[]): string[] {
  return peers.map(({ id }) => id).sort();
}
