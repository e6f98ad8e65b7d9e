/**
 * Keeps the page's state in sync with the endpoint. It fetches everything once, then follows the event stream and
 * refetches whatever an event invalidates. Slow routes are polled less often, to limit the load on a large network. It
 * reconnects with backoff.
 */

import { batch } from "@preact/signals";
import type {
  CountersAnswer,
  DirectoryAnswer,
  DirectoryEntryAnswer,
  NeighborsAnswer,
  NetworkAnswer,
  OverviewAnswer,
  OverviewPeer,
  PeerRef,
  QueuesAnswer,
  RegistrationAnswer,
  RegistrationsAnswer,
  SelfAnswer,
  StreamEvent,
} from "../../src/operate/http/schemas.ts";
import { backoffMs } from "../../src/protocol/core/timing/backoff.ts";
import { isEnded, keyOf } from "../graph/picture.ts";
import { type Endpoint, RequestError } from "./endpoint.ts";
import { EventText, type ReceivedEvent } from "./event-text.ts";
import { emitHop } from "./hops.ts";
import { hasLocation } from "./location.ts";
import { Messages } from "./messages.ts";
import { changedBy } from "./network-changes.ts";
import { Poller } from "./poller.ts";
import * as state from "./state.ts";
import { Timeline } from "./timeline.ts";

const firstRetryMs = 500;
const lastRetryMs = 10_000;
/** The connection counts as lost after this much silence. The endpoint sends something every 15 s. */
const silenceMs = 35_000;
const pageLimit = 1_000;
const entriesMax = 20_000;
const removalsMax = 200;

/** Events after which the state of the network is read again. */
const changing = new Set<StreamEvent["type"]>([
  "join",
  "suspect",
  "alive",
  "dead",
  "leave",
  "link",
  "unlink",
  "joined",
  "registration",
  "started",
  "killed",
  "frozen",
  "thawed",
  "left",
  "mourned",
  "cut",
  "partitioned",
  "healed",
]);

/** Follows one endpoint. */
export class EndpointFollower {
  readonly #endpoint: Endpoint;
  readonly #messages = new Messages();
  readonly #timeline = new Timeline(state.nameOf, state.wasRunning);
  readonly #entries = new Map<string, DirectoryEntryAnswer>();
  readonly #structure = new Poller(() => this.#readStructure(), { soonMs: 120, restMs: 3_000 });
  readonly #directory = new Poller(() => this.#readDirectory(), { soonMs: 600, restMs: 10_000 });
  readonly #counters = new Poller(() => this.#readCounters(), { soonMs: 500, restMs: 2_000 });
  readonly #overview = new Poller(() => this.#readOverview(), { soonMs: 1_000, restMs: 3_000 });
  #stop = new AbortController();
  /** Shown only when the first picture has been read, so that the page is not drawn twice. */
  #self: SelfAnswer | undefined;
  #lastEventId: string | undefined;
  #lastEventAt = 0;
  #queue: ReceivedEvent[] = [];
  #isScheduled = false;
  /** The number of backoff delays since the last successful connection. */
  #pauses = 0;

  constructor(endpoint: Endpoint) {
    this.#endpoint = endpoint;
  }

  async run(): Promise<void> {
    const { signal } = this.#stop;
    const stopFollowing = state.followedTopic.subscribe((topic) => {
      this.#messages.follow(topic);
      state.messages.value = this.#messages.latest;
    });
    signal.addEventListener("abort", stopFollowing);
    while (!signal.aborted) {
      try {
        await this.#follow(signal);
      } catch (error) {
        if (signal.aborted) return;
        const reason = error instanceof Error ? error.message : String(error);
        const isHopeless = error instanceof RequestError && [403, 404].includes(error.status);
        if (isHopeless) {
          state.connection.value = { type: "failed", reason };
          return;
        }
        state.connection.value = { type: "lost", reason, retryAt: Date.now() + this.#retryMs };
      }
      await wait(this.#retryMs, signal);
      this.#pauses++;
    }
  }

  stop(): void {
    this.#stop.abort();
    this.#pause();
  }

  /** Reads the state soon. Call it after an action, so that its effect is seen at once. */
  refresh(): void {
    this.#structure.soon();
    this.#counters.soon();
  }

  get #retryMs(): number {
    return backoffMs(this.#pauses, firstRetryMs, lastRetryMs);
  }

  async #follow(signal: AbortSignal): Promise<void> {
    try {
      this.#self = await this.#endpoint.read<SelfAnswer>("self", {}, signal);
      // The picture of a single peer needs the member list.
      if (this.#self.kind === "peer") await this.#directory.now();
      await this.#structure.now();
      this.#directory.start();
      this.#counters.start();
      if (state.hasWall.value) this.#overview.start();
      this.#structure.start();
      const ending = new AbortController();
      const stream = await this.#endpoint.listen(this.#lastEventId, AbortSignal.any([signal, ending.signal]));
      state.connection.value = { type: "live" };
      this.#pauses = 0;
      await this.#listen(stream, ending);
      throw new RequestError(0, "ended", "the endpoint closed the event stream");
    } finally {
      this.#pause();
    }
  }

  async #listen(stream: ReadableStream<Uint8Array>, ending: AbortController): Promise<void> {
    const text = new EventText();
    const reader = stream.getReader();
    const seenBefore = this.#lastEventAt;
    for (;;) {
      const silence = setTimeout(() => ending.abort(), silenceMs);
      try {
        const { done, value } = await reader.read();
        if (done) return;
        for (const received of text.take(value)) {
          const { id, event } = received;
          this.#lastEventId = id ?? this.#lastEventId;
          // After a reconnect, the endpoint repeats earlier events.
          if (isReplayed(received) && event.at <= seenBefore) continue;
          if (event.type !== "hello" && event.type !== "dropped") this.#lastEventAt = event.at;
          this.#queue.push(received);
        }
      } catch {
        throw new RequestError(0, "unreachable", "the connection to the endpoint broke");
      } finally {
        clearTimeout(silence);
      }
      this.#takeSoon();
    }
  }

  /** Handles events once per animation frame, as there may be thousands a second. Background tabs get no frames. */
  #takeSoon(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    const take = () => {
      this.#isScheduled = false;
      const events = this.#queue;
      this.#queue = [];
      batch(() => this.#take(events));
    };
    if (document.visibilityState === "visible") requestAnimationFrame(take);
    else setTimeout(take, 250);
  }

  #take(received: readonly ReceivedEvent[]): void {
    let hasMessages = false;
    let hasLines = false;
    let hasEntries = false;
    for (const one of received) {
      const { event } = one;
      if (event.type === "registration" && event.change === "removed") noteRemoval(event.seed, event.peer);
      if (isReplayed(one)) {
        // Earlier events belong only in the timeline. All other state was read after them.
        if (this.#timeline.onEvent(event)) hasLines = true;
        continue;
      }
      if (this.#messages.onEvent(event)) hasMessages = true;
      if (this.#timeline.onEvent(event)) hasLines = true;
      if (event.type === "hop") emitHop(event);
      if (this.#changeEntry(event)) hasEntries = true;
      if (state.network.value !== undefined) state.network.value = changedBy(state.network.value, event);
      // A notice about a peer is a missed test or a report, which changes that peer's status.
      if (changing.has(event.type) || (event.type === "notice" && event.about !== undefined)) this.#structure.soon();
      if (changing.has(event.type) && event.type !== "link" && event.type !== "unlink") this.#overview.soon();
      // The member list that is shown may belong to a peer that noticed the death later than others.
      if (event.type === "mourned") this.#directory.soon();
      if (event.type === "dropped" || (event.type === "hello" && !event.isResumed)) {
        this.#structure.soon();
        this.#directory.soon();
      }
    }
    if (hasMessages) state.messages.value = this.#messages.latest;
    // Update the entries first, because the timeline takes peer names from them.
    if (hasEntries) this.#showEntries();
    if (hasLines || hasEntries) state.timeline.value = this.#timeline.latest;
  }

  /**
   * Changes an entry at once if the event comes from the peer whose member list is shown. Else the member list is read.
   */
  #changeEntry(event: StreamEvent): boolean {
    const { value } = state.directory;
    if (!("peer" in event) || !("status" in event.peer) || !("observer" in event) || value === undefined) return false;
    if (keyOf(event.observer) !== keyOf(value.observer)) {
      this.#directory.soon();
      return false;
    }
    // Events don't name tasks. A peer keeps its own while it lives, and those of one that has ended move.
    const { tasks } = this.#entries.get(entryKey(event.peer)) ?? {};
    const isLive = event.peer.status === "alive" || event.peer.status === "suspect";
    if (tasks !== undefined && !isLive) this.#directory.soon();
    this.#entries.set(entryKey(event.peer), tasks !== undefined && isLive ? { ...event.peer, tasks } : event.peer);
    return true;
  }

  #showEntries(): void {
    const { value } = state.directory;
    if (value !== undefined) state.directory.value = directoryOf(value.observer, [...this.#entries.values()]);
  }

  async #readStructure(): Promise<void> {
    const { kind } = this.#self!;
    if (kind === "network") {
      const answer = await this.#endpoint.read<NetworkAnswer>("network");
      this.#messages.answer(answer.messages);
      batch(() => {
        // A test network opens with the overlay: it has no incidents yet.
        if (this.#choosesFirstPage) state.show("graph");
        state.self.value = this.#self;
        state.network.value = answer;
        state.messages.value = this.#messages.latest;
      });
    } else if (kind === "peer") {
      const answer = await this.#endpoint.read<NeighborsAnswer>("neighbors");
      this.#self = await this.#endpoint.read<SelfAnswer>("self");
      const firstPage = this.#choosesFirstPage ? await this.#firstPageOfPeer() : undefined;
      batch(() => {
        if (firstPage !== undefined) state.show(firstPage);
        state.self.value = this.#self;
        state.neighbors.value = answer;
      });
    } else {
      const all: RegistrationAnswer[] = [];
      let answer: RegistrationsAnswer;
      let after: string | undefined;
      do {
        answer = await this.#endpoint.read<RegistrationsAnswer>("registrations", { after, limit: pageLimit });
        all.push(...answer.registrations);
        after = answer.next ?? undefined;
      } while (after !== undefined && all.length < entriesMax);
      this.#timeline.recall(all.map((peer) => registered(peer, answer.seed)));
      batch(() => {
        state.self.value = this.#self;
        state.registrations.value = { ...answer, registrations: all };
        state.timeline.value = this.#timeline.latest;
      });
    }
  }

  get #choosesFirstPage(): boolean {
    return state.self.value === undefined && !hasLocation();
  }

  /** A process that runs alone has no incidents with other peers, so its queues are the more useful first page. */
  async #firstPageOfPeer(): Promise<"wall" | "queues"> {
    const entries = state.directory.value?.entries;
    if (entries === undefined || entries.some(({ isSelf, isObserver }) => !isSelf && !isObserver)) return "wall";
    try {
      return (await this.#endpoint.read<QueuesAnswer>("queues")).total > 0 ? "queues" : "wall";
    } catch {
      // The peer is still joining.
      return "wall";
    }
  }

  async #readDirectory(): Promise<void> {
    if (this.#self?.kind === "seed" || this.#self?.dialect === "classic") return;
    const all = new Map<string, DirectoryEntryAnswer>();
    let answer: DirectoryAnswer;
    let after: string | undefined;
    try {
      do {
        answer = await this.#endpoint.read<DirectoryAnswer>("directory", { after, limit: pageLimit });
        for (const entry of answer.peers) all.set(entryKey(entry), entry);
        after = answer.next ?? undefined;
      } while (after !== undefined && all.size < entriesMax);
    } catch (error) {
      // Only classic peers are left, and they keep no member list.
      if (error instanceof RequestError && error.status === 404) return;
      throw error;
    }
    this.#entries.clear();
    for (const [key, entry] of all) this.#entries.set(key, entry);
    const entries = [...all.values()];
    this.#timeline.recall(entries.map((entry) => lastChange(entry, answer.observer)));
    batch(() => {
      state.directory.value = directoryOf(answer.observer, entries);
      state.timeline.value = this.#timeline.latest;
    });
  }

  /** Reads the overview. The endpoint asks all peers for it, so a page in the background does not read it. */
  async #readOverview(): Promise<void> {
    if (document.visibilityState !== "visible") return;
    const answer = await this.#endpoint.read<OverviewAnswer>("overview");
    // The counts come from the member list, and a network has no event for each change of that.
    const isListed = ({ id, status }: OverviewPeer) => this.#entries.get(id)?.status === status;
    if (!answer.peers.every(isListed)) this.#directory.soon();
    const { value } = state.overview;
    if (value?.at === answer.at) return;
    batch(() => {
      state.overviewBefore.value = value;
      state.overview.value = answer;
    });
  }

  async #readCounters(): Promise<void> {
    state.counters.value = await this.#endpoint.read<CountersAnswer>("counters");
  }

  #pause(): void {
    this.#structure.stop();
    this.#directory.stop();
    this.#counters.stop();
    this.#overview.stop();
  }
}

function directoryOf(observer: PeerRef, all: readonly DirectoryEntryAnswer[]): state.DirectoryState {
  return {
    observer,
    entries: all.filter(({ isObserver, status }) => !isObserver || !isEnded(status)),
    endedIds: new Set(all.filter(({ status }) => isEnded(status)).map(({ id }) => id)),
  };
}

function noteRemoval(seed: PeerRef, peer: PeerRef): void {
  state.removals.value = [...state.removals.value.slice(1 - removalsMax), { seed: keyOf(seed), peer: keyOf(peer) }];
}

/** Whether an event is from before the connection. Such events have no id. */
function isReplayed({ id, event: { type } }: ReceivedEvent): boolean {
  return id === undefined && type !== "hello" && type !== "dropped";
}

/** The event that led to this entry of the member list. */
function lastChange(peer: DirectoryEntryAnswer, observer: PeerRef): StreamEvent {
  const types = { alive: "join", suspect: "suspect", dead: "dead", left: "leave" } as const;
  return { type: types[peer.status], at: peer.since, observer, peer };
}

/** The event that led to this registration. */
function registered({ name, address, since }: RegistrationAnswer, seed: PeerRef): StreamEvent {
  return { type: "registration", at: since, seed, peer: { id: null, name, address }, change: "added", reason: null };
}

function entryKey({ id, address }: DirectoryEntryAnswer): string {
  return id ?? address;
}

function wait(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, ms);
    signal.addEventListener("abort", () => {
      clearTimeout(timer);
      resolve();
    });
  });
}
