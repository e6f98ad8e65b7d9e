/** A peer with a stub core. Tests emit the core's events, and inspect the requests that it receives. */

import { Peer } from "../../../src/peer/api/peer.ts";
import { PeerServices } from "../../../src/peer/api/peer-services.ts";
import type { PeerRequests } from "../../../src/peer/api/runner.ts";
import type { Address } from "../../../src/protocol/core/model/address.ts";
import { type Batch, type Envelope, NewBatch } from "../../../src/protocol/core/model/batch.ts";
import type { PeerId } from "../../../src/protocol/core/model/identity.ts";
import type { PeerState, Tags } from "../../../src/protocol/core/model/record.ts";
import type { NeighborState, PeerEvent } from "../../../src/protocol/core/peer-events.ts";
import type { PublishRequest } from "../../../src/protocol/core/publish/publisher.ts";
import type { DirectRequest } from "../../../src/protocol/core/session/sessions.ts";

export const address = "10.0.0.1:5000" as Address;
export const id = "0123456789abcdef0123456789abcdef" as PeerId;

/** What the stand-in was asked to do, and what it remembers. */
export class CoreStandIn implements PeerRequests {
  readonly requests: PublishRequest[] = [];
  readonly sent: DirectRequest[] = [];
  /** Called for each request, while the core is at work. */
  answer: (request: PublishRequest) => void = () => {};
  past: Envelope[] = [];
  /** The retained messages that are not yet due for delivery. */
  early: Envelope[] = [];
  neighborStates: NeighborState[] = [];
  peerStates: PeerState[] = [];
  tags: Tags = {};
  hasLeft = false;
  isAlone = false;
  isUploading = () => false;
  isDownloading = () => false;
  questions = { delete() {}, withdraw: () => false };
  alarms = {} as PeerRequests["alarms"];
  topics = { onChange() {}, onDrain() {}, onOwnRecord() {}, announce() {}, own: { withdraw: () => false } };
  fanout = { subscribed() {}, unsubscribed() {}, propagateInterest() {}, drain: () => 0 };
  maps = { size: 0, watch() {} } as unknown as PeerRequests["maps"];
  isCaughtUp = true;
  isDirectoryKnown = true;
  counters = { delivered: 0, published: 0, duplicates: 0, gaps: 0, dials: 0, checks: 0, repairs: 0 };

  publishPauseMs(): number {
    return 0;
  }

  publish(_now: number, request: PublishRequest): void {
    this.requests.push(request);
    this.answer(request);
  }

  send(_now: number, request: DirectRequest): void {
    this.sent.push(request);
  }

  admitMessages(): void {}

  setEntry(): undefined {}

  restoreEntries(): void {}

  retained(order: "origin" | "any"): Batch[] {
    const all = order === "any" ? this.past : this.past.filter((envelope) => !this.early.includes(envelope));
    return all.map(batchOf);
  }

  neighbors(): readonly NeighborState[] {
    return this.neighborStates;
  }

  peers(): readonly PeerState[] {
    return this.peerStates;
  }

  peer(wanted: PeerId): PeerState | undefined {
    return this.peerStates.find((state) => state.id === wanted);
  }

  setProfile(_now: number, { tags }: { tags: Tags }): void {
    this.tags = tags;
  }

  handOver(): () => boolean {
    return () => true;
  }

  leave(): void {
    this.hasLeft = true;
  }
}

export function scene() {
  const core = new CoreStandIn();
  const services = new PeerServices();
  const life = { isBusy: false, settled: 0, closed: 0 };
  const runner = {
    address,
    call<T>(input: (core: PeerRequests, now: number, clockMs: number) => T): T {
      if (life.isBusy) throw new Error("an effect calls back into its core");
      life.isBusy = true;
      try {
        return input(core, 1_704_067_200_000, 1_704_067_200_000);
      } finally {
        life.isBusy = false;
      }
    },
    soon: (callback: () => void) => callback(),
    async settle() {
      life.settled++;
      return 0;
    },
    isolated: (code: () => void) => code(),
    async nextTurn() {},
    snapshot: () => undefined as never,
    unref() {},
    async close() {
      life.closed++;
    },
  };
  /** Makes the core emit these events during an input. */
  const tell = (...events: PeerEvent[]) =>
    runner.call(() => {
      for (const event of events) services.sink.notify(event);
    });
  /** Delivers these messages in order. */
  const hear = (...envelopes: Envelope[]) =>
    runner.call((_core, now) => {
      for (const envelope of envelopes) {
        core.past.push(envelope);
        services.sink.arrived(batchOf(envelope), now);
        services.sink.ordered(batchOf(envelope), now);
      }
    });
  const peer = new Peer({ id, network: "test", maxPayloadBytes: 1_000, directory: "full" }, runner, services);
  return { core, services, life, runner, peer, tell, hear };
}

export function envelopeOf(seq: number, change: Partial<Envelope> = {}): Envelope {
  const payload = new TextEncoder().encode(`message ${seq}`);
  const life = { origin: id, epoch: 1_704_000_000_000, seq, address };
  return { ...life, publishedAt: 1_704_067_200_000 + seq, topic: "news", payload, ...change };
}

/** A batch of this message alone. */
export function batchOf(envelope: Envelope): Batch {
  return new NewBatch(envelope, [envelope]);
}

/** The messages numbered `from` to `to`, inclusive. */
export function envelopes(from: number, to: number, change: Partial<Envelope> = {}): Envelope[] {
  return Array.from({ length: to - from + 1 }, (_, index) => envelopeOf(from + index, change));
}

/** Lets all callbacks run that are only waiting for the event loop. */
export async function settled(): Promise<void> {
  for (let turn = 0; turn < 20; turn++) await undefined;
}
