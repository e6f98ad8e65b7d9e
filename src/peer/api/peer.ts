// The types use `Symbol.asyncDispose`, which a user's `lib` setting may not include.
/// <reference lib="esnext.disposable" preserve="true" />
/** A running peer, as applications see it. It is the same over real sockets and in the virtual network. */

import type { Address } from "../../protocol/core/model/address.ts";
import type { PeerId } from "../../protocol/core/model/identity.ts";
import type { PeerState, Tags } from "../../protocol/core/model/record.ts";
import { withDataDirTag } from "../../protocol/core/model/reserved-tags.ts";
import type { NeighborState, PeerCounters } from "../../protocol/core/peer-events.ts";
import { beginReading, type ReadingStart } from "./begin-reading.ts";
import { AnswerStream } from "./calls/answer-stream.ts";
import { defaultTimeoutMs, withTimeout } from "./calls/call.ts";
import type { AnswerOptions, QuestionHandler, Worker } from "./calls/inbound-call.ts";
import { answerWithSetup, type Contacts } from "./contacts.ts";
import { type DataDirectory, unmetError } from "./data-directory.ts";
import { closedError, HearsayError } from "./errors.ts";
import type { Listener, ListenOptions } from "./events/emitter.ts";
import { checkEvent, type PeerEventMap } from "./events/peer-events.ts";
import { ExtensionHooks, extensionKey } from "./extension.ts";
import type { Interceptor, OutgoingCall } from "./interceptors.ts";
import type { Latest, LatestOptions, Presence } from "./maps/shared-maps.ts";
import type { ElectedTask } from "./membership/election.ts";
import type { ElectOptions } from "./membership/elections.ts";
import type { Surroundings } from "./membership/exclusion.ts";
import {
  isWanted,
  type NativePeerState,
  type OwnerOptions,
  type OwnersOptions,
  ownTags,
  type PeersWhere,
} from "./membership/peer-filter.ts";
import { spreadOverZones } from "./membership/zones.ts";
import { type NoteOptions, noteOf, writeNote } from "./messages/message-note.ts";
import { PayloadCopies } from "./messages/payload.ts";
import { checkedCount, limit, timeLimit } from "./options/limits.ts";
import { checkNarrowing, missingValueError } from "./options/narrowing.ts";
import { checkNames, checkPlainNames, choice } from "./options/option-names.ts";
import {
  type AskOptions,
  type CloseOptions,
  closeLimitOf,
  type DispatchOptions,
  type DrainOptions,
  type EnqueueOptions,
  type FindOptions,
  narrowingOf,
  optionsOf,
  type PublishOptions,
  type ReadyOptions,
  type RequestOptions,
  type SendOptions,
  type TopicsOptions,
  type WorkOptions,
} from "./outbound/call-options.ts";
import type { Published } from "./outbound/publications.ts";
import { inBursts, type Queued } from "./outbound/sender.ts";
import type { Answer, Answers } from "./outbound/unicast.ts";
import type { PeerServices } from "./peer-services.ts";
import type { PeerRunner } from "./runner.ts";
import type { DrainHook, DrainTasks } from "./scheduling/drain-hooks.ts";
import { abortable } from "./scheduling/waiting.ts";
import { GracefulShutdown } from "./shutdown/graceful-shutdown.ts";
import { watchedPromise } from "./shutdown/watched-promise.ts";
import type { ClaimOptions } from "./subscribe/claim-options.ts";
import type { Listening, MessageHandler, MessageListenOptions } from "./subscribe/listeners.ts";
import { checkedRequest, filterOf, readerOptionsOf } from "./subscribe/subscribe-options.ts";
import type { SubscribeOptions, Subscription, SubscriptionRequest } from "./subscribe/subscription.ts";
import { findPeers, mayAnswer, type TopicsResult, topicsOf } from "./topic-survey.ts";
import { checkTopic } from "./topics/topic.ts";
import type { TopicState } from "./topics/topic-counts.ts";
import type {
  AnsweredValue,
  AnswerOf,
  AnyTopics,
  PayloadAnd,
  PayloadOf,
  ReadValue,
  TopicOf,
  TopicOrPattern,
  ValueOf,
} from "./topics/topic-types.ts";

export type { AskOptions, CloseOptions, PublishOptions, ReadyOptions } from "./outbound/call-options.ts";

/** The default of `DrainOptions.timeoutMs`. */
const drainTimeoutMs = 25_000;

/** Properties of a peer that stay the same while it runs. */
export interface PeerTraits extends Surroundings {
  readonly id: PeerId;
  readonly network: string;
  readonly maxPayloadBytes: number;
  /** `full`: every peer knows all peers. `neighbors`: a peer knows its neighbors only. */
  readonly directory: "full" | "neighbors";
  /** Whether the peer is an observer, which never owns a key. Default: false. */
  readonly isObserver?: boolean;
  /** Whether the peer was given seeds or peers to join through. Default: false. */
  readonly hasContacts?: boolean;
  /** Those seeds and peers. Default: none. */
  readonly contacts?: Contacts | undefined;
  /** How long the peer's process may stall without being declared dead. Default: see `DeclaredPause`. */
  readonly maxPauseMs?: number | undefined;
  /** The option `stableName`. Default: none. */
  readonly stableName?: string | undefined;
  /** The option `zone`. Default: none. */
  readonly zone?: string | undefined;
}

/**
 * A running peer. {@link Peer.close} ends it, and so does the end of an `await using` block.
 *
 * ```ts
 * const news = peer.subscribe("news");
 * await peer.publish("news", "hello", { allowAlone: true });
 * const { value: message } = await news.next();
 * console.log(message?.text()); // hello
 * ```
 *
 * @typeParam Topics - the type of the payload for each topic. Default: any topic, with any payload
 */
export class Peer<Topics = AnyTopics> implements AsyncDisposable {
  /** 32 hex digits. New at each start, unless the option `identity` is set. */
  readonly id: PeerId;
  /** Address that other peers use to reach this one. Without `advertise`, it follows the machine's IP. */
  declare readonly address: Address;
  /** Name of the network. */
  readonly network: string;
  /** The option `service`. Without it, the name that the data directory has recorded last, if there is one. */
  declare readonly service?: string | undefined;
  readonly #copies: PayloadCopies;
  readonly #traits: PeerTraits;
  readonly #runner: PeerRunner;
  readonly #services: PeerServices;
  #closing: Promise<void> | undefined;
  #draining: Promise<void> | undefined;
  /** Set by `close` when the responders have finished. Until then, they may still use this peer. */
  #refusesCalls = false;

  /** For the network driver and the simulator; see {@link PeerServices}. Applications call `createPeer`. */
  constructor(traits: PeerTraits, runner: PeerRunner, services: PeerServices) {
    this.id = traits.id;
    this.network = traits.network;
    const service = traits.service ?? traits.dataDirectory?.profile.services[0];
    if (service !== undefined) this.service = service;
    this.#copies = new PayloadCopies(traits.maxPayloadBytes);
    this.#traits = traits;
    this.#runner = runner;
    this.#services = services;
    Object.defineProperty(this, "address", Peer.#addressProperty);
    const hooks = new ExtensionHooks(services, traits);
    Object.defineProperty(this, extensionKey, { value: hooks });
    services.start(this, runner, traits);
    answerWithSetup(this, services.internalCalls, hooks.contacts, traits.dataDirectory);
    if (traits.hasContacts) services.sender.stranded.expectNetwork();
    if (traits.dataDirectory !== undefined)
      services.maps.storeIn(traits.dataDirectory, traits, (event) =>
        services.emitLoss(event, event.code !== "file-recovered"),
      );
  }

  /**
   * `address` is an own property, so that `JSON.stringify` and spreads include it. All peers share this getter, so that
   * they keep the same hidden class in V8.
   */
  static readonly #addressProperty: PropertyDescriptor = {
    enumerable: true,
    configurable: true,
    get(this: Peer): Address {
      return this.#runner.address;
    },
  };

  /**
   * Sends a message to all peers. Resolves when at least one other peer has it, so that it outlives this process.
   *
   * Messages go out in the order of the calls, awaited or not. Those of one turn of the event loop share a batch, so
   * awaiting many calls together is cheaper than awaiting each one. This peer also receives its own messages.
   *
   * @param topic - 1 to 255 bytes of UTF-8. `classic` is reserved for classic peers
   * @param payload - bytes, which are copied, or text. For other values, use `json`
   * @throws HearsayError as a rejection: `alone` (see `allowAlone`); `busy` if too many messages already wait;
   *   `timeout` if no neighbor has acknowledged the message in time, which is 5 s by default (it may still spread);
   *   `bad-topic`, `bad-payload`, `too-large`, `bad-option`, `aborted`, `closed`
   */
  publish<Topic extends TopicOf<Topics>>(
    topic: Topic,
    payload: PayloadOf<ValueOf<Topics[Topic]>>,
    options: PublishOptions = {},
  ): Promise<Published> {
    return this.#sending("publish", topic, payload, options, (checked) => {
      checkNames(checked, optionsOf.publish);
      this.#mayPublish(checked);
      const { sender } = this.#services;
      if (!this.#isWholeDeployment || checked.allowAlone !== undefined) return sender.publish(topic, payload, checked);
      const directory = this.#traits.dataDirectory!;
      if (!directory.hasUnmetElders) return sender.publish(topic, payload, { ...checked, allowAlone: true });
      return sender.publish(topic, payload, checked).catch((error: HearsayError) => {
        throw error.code === "alone" ? unmetError(directory) : error;
      });
    });
  }

  /**
   * Adds a message to the send buffer, with backpressure: it resolves once less than 16 MiB are ahead of the message.
   * So a loop that awaits each call runs as fast as the network allows. The message is published with `allowAlone`, or
   * sent to the peer `to`. If it fails later, or the peer closes while it can reach no other, the peer emits `unsent`,
   * and a drain can reject.
   *
   * `drain` and `close` flush the buffer, but a crash loses it. The method has nothing to do with job queues.
   *
   * @throws HearsayError as a rejection: `busy` if 256 MiB already wait; `bad-topic`, `bad-payload`, `too-large`,
   *   `bad-option`, `aborted`, `closed`
   */
  enqueue<Topic extends TopicOf<Topics>>(
    topic: Topic,
    payload: PayloadOf<ValueOf<Topics[Topic]>>,
    options: EnqueueOptions = {},
  ): Promise<Queued> {
    return this.#sending("enqueue", topic, payload, options, (checked) => {
      checkNames(checked, optionsOf.enqueue);
      checkNarrowing(checked, narrowingOf.enqueue);
      this.#mayPublish(checked);
      const queued = this.#services.sender.enqueue(topic, payload, checked);
      this.#services.queueHints.enqueued(topic);
      return queued;
    });
  }

  /**
   * Sends a message to one peer, where `subscribe(topic)` gets it with `isDirect`. Messages between two peers arrive
   * once, and in the order of the calls. If that peer does not read the topic yet, the message waits there for 30
   * seconds, and is then reported there as `unclaimed`. A reader that follows an ended one gets it only if it asks for
   * history, as `subscribe` does by default.
   *
   * @param to - id of the peer, as in `peers()`
   * @returns a promise that resolves when that peer has the message
   * @throws HearsayError as a rejection: `gone` if that peer has died or left, is shutting down, or is unknown; `busy`
   *   if too many messages wait for it; `timeout` if it acknowledges nothing for 30 seconds (the message may still
   *   arrive); `bad-topic`, `bad-payload`, `too-large`, `aborted`, `closed`
   */
  send<Topic extends TopicOf<Topics>>(
    to: string | undefined,
    topic: Topic,
    payload: PayloadOf<ValueOf<Topics[Topic]>>,
    options: SendOptions = {},
  ): Promise<void> {
    return this.#sending("send", topic, payload, options, (checked) => {
      checkNames(checked, optionsOf.send);
      this.#requireOpen();
      if (typeof to !== "string") throw new HearsayError("gone", "the receiver must be the id of a native peer");
      const send = (): Promise<void> => this.#services.sender.send(to, topic, payload, checked);
      if (checked.signal === undefined) return send();
      return abortable(checked.signal, ({ resolve, reject }) => void send().then(resolve, reject));
    });
  }

  /**
   * Asks one live peer that answers the topic, which may be this one. The request moves to another peer only if the
   * first has certainly not started it, or with `retry`. The topic `hearsay/calls` is reserved.
   *
   * ```ts
   * const price = await peer.request("price", json({ item: "tea" }));
   * ```
   *
   * @param payload - the request's body. Default: empty
   * @returns the answer. The chunks of a stream are concatenated, up to 64 MiB, with the headers of the first.
   *   Concatenated JSON chunks are not valid JSON
   * @throws HearsayError as a rejection: `no-responder`, which can take a few hundred milliseconds, because the caller
   *   first looks for new responders; `failed` with the message of the responder's error; `gone` if it has died or
   *   left; `timeout`, `expired`, `busy`, `bad-topic`, `bad-payload`, `too-large`, `bad-option`, `aborted`, `closed`
   */
  request<Topic extends TopicOf<Topics>>(
    topic: Topic,
    ...rest: PayloadAnd<ValueOf<Topics[Topic]>, RequestOptions>
  ): Promise<Answer<AnswerOf<Topics[Topic]>>>;
  request(topic: string, payload: Uint8Array | string = "", options: RequestOptions = {}): Promise<Answer> {
    return this.#sending("request", topic, payload, options, (checked) => {
      checkNames(checked, optionsOf.request);
      checkNarrowing(checked, narrowingOf.request);
      this.#requireFullDirectory("request");
      return this.#services.caller.request(topic, payload, checked);
    });
  }

  /**
   * Like {@link request}, but yields each chunk of a streamed answer as it comes. A plain answer is one chunk. The
   * request goes out with the first read. `timeoutMs` applies to each chunk, and `retry` only until the first has
   * arrived.
   *
   * `break` fires the responder's signal and ends its iterator or stream, whose errors can't crash its process. A
   * generator stops only at its next `yield`, so it should pass the signal to anything that it awaits.
   *
   * @throws HearsayError from the iteration, as for {@link request}. If the responder throws or dies, the earlier
   *   chunks come first, and then `failed` or `gone`
   */
  requestStream<Topic extends TopicOf<Topics>>(
    topic: Topic,
    ...rest: PayloadAnd<ValueOf<Topics[Topic]>, RequestOptions>
  ): AsyncGenerator<Answer<AnswerOf<Topics[Topic]>>, void, void>;
  async *requestStream(
    topic: string,
    payload: Uint8Array | string = "",
    options: RequestOptions = {},
  ): AsyncGenerator<Answer, void, void> {
    const begun: Promise<Answer | AnswerStream>[] = [];
    try {
      const first = await this.#sending("request", topic, payload, options, (checked) => {
        checkNames(checked, optionsOf.request);
        checkNarrowing(checked, narrowingOf.request);
        this.#requireFullDirectory("requestStream");
        begun.push(this.#services.caller.begin(topic, payload, checked));
        return begun.at(-1)!;
      });
      if (first instanceof AnswerStream) yield* first.read(Number(options.timeoutMs ?? defaultTimeoutMs));
      else yield first;
    } finally {
      // An interceptor may abandon a stream, as on its own timeout. Cancel it, or the responder would keep it open.
      for (const one of begun)
        one.then(
          (first) => first instanceof AnswerStream && first.stop(),
          () => {},
        );
    }
  }

  /**
   * Gives a job to one peer that does such work, which may be this one. The job waits until a worker is free. If that
   * worker dies, leaves or throws, the job is tried again. So it runs **at least once, but only while this process
   * lives**.
   *
   * Jobs wait in this process, and go in call order to the least busy worker with a free slot. They reach only
   * {@link work}, never {@link answer}.
   *
   * @returns what the worker has returned, when it has finished the job
   * @throws HearsayError as a rejection: `failed` or `gone` after the last attempt; `busy` if 100,000 jobs or 256 MiB
   *   are unfinished; `timeout`, `expired`, `bad-topic`, `bad-payload`, `too-large`, `bad-option`, `aborted`, `closed`
   */
  dispatch<Topic extends TopicOf<Topics>>(
    topic: Topic,
    ...rest: PayloadAnd<ValueOf<Topics[Topic]>, DispatchOptions>
  ): Promise<Answer<AnswerOf<Topics[Topic]>>>;
  dispatch(topic: string, payload: Uint8Array | string = "", options: DispatchOptions = {}): Promise<Answer> {
    return this.#sending("dispatch", topic, payload, options, (checked) => {
      checkNames(checked, optionsOf.dispatch);
      this.#requireFullDirectory("dispatch");
      return this.#services.caller.dispatch(topic, payload, checked);
    });
  }

  /**
   * Does the jobs that peers {@link dispatch} on a topic, which can't be a pattern. From then on, this peer may stall
   * for 30 s without being declared dead, unless it has the option `maxPauseMs`.
   *
   * @param worker - returns its result like a responder of {@link answer}. A stream or an unsupported value causes
   *   one warning: the job succeeds, but reading its answer throws `bad-payload`. A result over 1 MiB fails the job
   *   without a retry
   * @returns a function that removes the worker. Running jobs still finish
   * @throws HearsayError `bad-topic`; `bad-option`, also if this peer already has a worker for the topic; `closed`
   */
  work<Topic extends TopicOf<Topics>>(
    topic: Topic,
    worker: Worker<ValueOf<Topics[Topic]>, PayloadOf<AnswerOf<Topics[Topic]>>>,
    options: WorkOptions = {},
  ): () => void {
    checkTopic(topic);
    checkNames(options, { concurrency: true });
    // JSON has no Infinity.
    const concurrency = Math.min(limit("concurrency", options.concurrency ?? 1), Number.MAX_SAFE_INTEGER);
    this.#requireFullDirectory("work");
    if (this.#traits.isObserver) throw new HearsayError("bad-option", "an observer can't run a worker");
    return this.#services.server.work(topic, worker as unknown as Worker, concurrency);
  }

  /**
   * Sends a request to all other peers, or to some. Resolves when each of them has answered, died, left or timed out.
   *
   * ```ts
   * const { answers, missing } = await peer.ask("load");
   * ```
   *
   * @param payload - the request's body. Default: empty
   * @returns the answers, and the peers that did not answer, each with a reason. The chunks of a stream are
   *   concatenated, up to 1 MiB
   * @throws HearsayError as a rejection: `gone` if an id in `to` is unknown; `bad-topic`, `bad-payload`, `too-large`,
   *   `bad-option`, `aborted`, `closed`. A missing answer is not an error
   */
  ask<Topic extends TopicOf<Topics>>(
    topic: Topic,
    payload?: PayloadOf<ValueOf<Topics[Topic]>>,
    options?: AskOptions,
  ): Promise<Answers<AnswerOf<Topics[Topic]>>>;
  ask(topic: string, payload: Uint8Array | string = "", options: AskOptions = {}): Promise<Answers> {
    return this.#sending("ask", topic, payload, options, (checked) => {
      checkNames(checked, optionsOf.ask);
      checkNarrowing(checked, narrowingOf.ask);
      const { to, where, timeoutMs: givenMs = defaultTimeoutMs, signal } = checked;
      checkTopic(topic);
      const timeoutMs = timeLimit(givenMs);
      this.#requireOpen();
      const wantsObservers = typeof where === "object" && where?.isObserver === true;
      const isAsked = ({ isSelf, isObserver }: PeerState) => !isSelf && isObserver === wantsObservers;
      const peers = to === undefined ? this.#present().filter(isAsked) : [to].flat().map((id) => this.#known(id));
      const { unicast, counts, schedule } = this.#services;
      const content = {
        topic,
        payload: this.#copies.copy(payload),
        note: writeNote(withTimeout(noteOf(checked, schedule.clockMs), timeoutMs)),
      };
      // Dashboards request reports on internal topics, which must not show up in the application's counters.
      if (!topic.startsWith("\u0001")) counts.of(topic).requested++;
      return unicast.ask(peers.filter(isWanted(where)), content, { timeoutMs, signal });
    });
  }

  /**
   * The live peers that subscribe to a topic, answer it, or work on it, this one included. It waits for changes that
   * are on their way, so the list is up to date. That takes a round trip through the network, so don't call it for
   * every message.
   *
   * ```ts
   * const readers = await peer.findPeers({ subscribes: "orders" });
   * ```
   *
   * @throws HearsayError as a rejection: `bad-topic`, `bad-option`, `aborted`, `closed`; `timeout` if the list may lack
   *   a peer
   */
  findPeers(options: FindOptions): Promise<NativePeerState[]> {
    return this.#paced(async () => {
      checkNames(options, optionsOf.findPeers);
      checkNarrowing(options, narrowingOf.findPeers);
      this.#requireOpen();
      const isListed = isWanted(options.where);
      return findPeers(this.#services, () => this.#present().filter(isListed), options);
    });
  }

  /**
   * The live peers that may answer a topic, this one included, as far as gossip has told this peer. It sends nothing,
   * so it may be called for each request. Peers whose responders are not known are listed too. A responder that was
   * just added may be missed.
   *
   * ```ts
   * const loads = peer.mayAnswer("load").map(({ id }) => peer.ask("load", "", { to: id }));
   * ```
   *
   * @throws HearsayError `bad-topic`, `closed`
   */
  mayAnswer(topic: string): NativePeerState[] {
    this.#requireOpen();
    return mayAnswer(this.#services, this.#present(), topic);
  }

  /**
   * Asks all live peers, this one included, how they use each topic. `missing` lists the peers that did not answer.
   *
   * @throws HearsayError as a rejection: `bad-option`, `aborted`, `closed`
   */
  topics(options: TopicsOptions = {}): Promise<TopicsResult> {
    return this.#paced(async () => {
      checkNames(options, optionsOf.topics);
      this.#requireOpen();
      return topicsOf(this.#services.unicast, this.#present(), options);
    });
  }

  /**
   * How this peer uses each topic. It lists at most 1,000 topics: first those with waiting or lost messages or jobs,
   * then the most used. It needs no network.
   */
  ownTopics(): TopicState[] {
    return this.#services.topics();
  }

  /**
   * Wraps all calls that send something, and all handlers of `listen`, `answer` and `work`. `hearsay/otel` uses this.
   * The first interceptor is the outermost, and an exception in it fails the call or handler. A queue's jobs appear as
   * `dispatch` and `work`, with its name as the topic. `subscribe` loops and shared maps are not intercepted.
   *
   * ```ts
   * peer.intercept({ sending: (call, next) => next({ ...call.headers, service: "shop" }) });
   * ```
   *
   * @returns a function that removes the interceptor
   */
  intercept(interceptor: Interceptor): () => void {
    // An interceptor may keep its state in fields, so only its functions are checked for misspelled hook names.
    const hooks = Object.entries(interceptor ?? {}).filter(([, value]) => typeof value === "function");
    checkPlainNames(Object.fromEntries(hooks), { sending: true, handling: true });
    return this.#services.interceptors.add(interceptor);
  }

  /**
   * The one live peer that owns a key; undefined if no peer can own it. All peers with the same member list name the
   * same owner, without exchanging messages. Observers own nothing. Until this peer has joined, no key has an owner. A
   * suspect keeps its keys until it is dead, and a peer that drains until it has left: see {@link owners}. Each call
   * hashes the key once for each eligible peer.
   *
   * **For a moment, two peers may both own a key**: after a death, until all peers know of it; while the network is
   * split; and while a frozen process does not know that it counts as dead. If something must never happen twice, also
   * use a lock, for example in a database.
   *
   * @param options - `where`: only peers that match this filter can own the key. Must be the same at all peers
   * @throws HearsayError `bad-option`, also if peers know only their neighbors; `closed`
   */
  owner(key: string, options: OwnerOptions = {}): NativePeerState | undefined {
    checkPlainNames(options, { where: true });
    checkNarrowing(options, narrowingOf.peers);
    this.#requireFullDirectory("owner");
    return this.#services.membership.candidates.lookup(options.where, "with-draining")(key, 1)[0];
  }

  /**
   * The owner of a key and its successors, in order, for keeping several copies. Unlike {@link owner}, it leaves out
   * peers that drain; with `where: { isDraining: false }`, the two agree. It is empty until this peer has joined. The
   * event `ownership` says when the result may have changed.
   *
   * A request with a `key` goes to the first owner, if all eligible peers answer its topic. But a draining process that
   * has never called `owners` keeps getting its own keyed requests.
   *
   * ```ts
   * const [primary, backup] = peer.owners("user:7", 2, { where: { tags: { role: "cache" } } });
   * ```
   *
   * @param count - how many peers to return. The list is shorter if too few are eligible
   * @param options - `where`: only peers that match this filter can own the key. Must be the same at all peers
   * @throws HearsayError `bad-option`, also if peers know only their neighbors; `closed`
   */
  owners(key: string, count: number, options: OwnersOptions = {}): NativePeerState[] {
    checkNames(options, { where: true, spread: true });
    checkNarrowing(options, narrowingOf.peers);
    if (options.spread !== undefined) choice("spread", options.spread, ["zones"]);
    if (typeof key !== "string") throw new HearsayError("bad-option", "key must be a string");
    limit("count", count);
    this.#requireFullDirectory("owners");
    this.#services.caller.providers.agreesWithOwners = true;
    const lookup = this.#services.membership.candidates.lookup(options.where, "without-draining");
    if (options.spread === undefined) return lookup(key, count);
    return spreadOverZones(lookup(key, Number.POSITIVE_INFINITY)).slice(0, count);
  }

  /**
   * Calls the listener with the owner of a key: now, and at each change. See {@link owner}. {@link drain} waits for the
   * promise of an async listener.
   *
   * @returns a function that removes the listener
   * @throws HearsayError `bad-option`, `closed`
   */
  follow(
    key: string,
    listener: (owner: NativePeerState | undefined) => void,
    options: { readonly where?: PeersWhere } = {},
  ): () => void {
    checkPlainNames(options, { where: true });
    checkNarrowing(options, narrowingOf.peers);
    this.#requireFullDirectory("follow");
    const { candidates, followers } = this.#services.membership;
    const find = candidates.lookup(options.where, "with-draining");
    return followers.add(() => find(key, 1)[0], listener);
  }

  /**
   * Runs a task in one of the processes that have called `elect` with this name. That process keeps the role, even if
   * the task returns, until it drains, closes, dies or withdraws, or the task throws. Then another one takes over. The
   * task is called once each time that this process is elected, and never before it has joined.
   *
   * ```ts
   * peer.elect("cleanup", (signal) => {
   *   const timer = setInterval(cleanUp, 60_000);
   *   signal.addEventListener("abort", () => clearInterval(timer));
   * });
   * ```
   *
   * A task that fails has its signal aborted, and its process stays out of the election for 1 s, doubling up to 30 s. A
   * rejection that the signal has caused is no failure. {@link drain} waits for the task up to its timeout and then
   * warns, so the task must not await the drain. {@link close} waits for it as for a responder.
   *
   * On several machines with data directories, the task runs only while its process holds a lock, which needs a majority
   * of them. On several machines without any, `atLeast` is required. **A frozen process can't stop its task**, so that
   * overlaps with its successor for a moment when it resumes.
   *
   * If two runs meet, the one that has been replaced is aborted. If one of them has started without knowing of the other,
   * as in a process that started alone, that one is aborted.
   *
   * @param name - 1 to 255 bytes of UTF-8
   * @param task - must stop when its signal is aborted. The successor waits for its promise, or until this process has
   *   left. After 10 s it starts anyway, with a warning
   * @returns a function that withdraws this process, and aborts its task
   * @throws HearsayError `bad-topic`; `bad-option`, also if `atLeast` is required, or this peer is an observer or already
   *   has a task of this name; `busy` if it has 1,024 tasks; `closed`
   */
  elect(name: string, task: ElectedTask, options: ElectOptions = {}): () => void {
    this.#requireFullDirectory("elect");
    if (this.#traits.isObserver) throw new HearsayError("bad-option", "an observer can't be elected");
    return this.#services.membership.elections.add(name, task, options);
  }

  /**
   * The process that runs an {@link elect}ed task, as far as gossip has told this peer. Any peer may ask, also one that is
   * no candidate, and the call sends nothing. Candidates also get the event `elected`.
   *
   * @returns undefined if no process runs the task, as during a handover, and until this peer has joined
   * @throws HearsayError `bad-topic`; `bad-option` if peers know only their neighbors; `closed`
   */
  electedPeer(name: string): NativePeerState | undefined {
    this.#requireFullDirectory("electedPeer");
    return this.#services.membership.elections.leaderOf(name);
  }

  /**
   * Answers `ask` and `request` on a topic, or with `cache/*` on all topics that begin with `cache/`. If several
   * responders match, the one with the longest topic answers.
   *
   * Each responder is announced to all peers, so prefer one pattern to many topics. Like workers and listeners, it
   * inherits no `AsyncLocalStorage` context, except in a test network. Use `AsyncLocalStorage.bind` to give it one.
   *
   * @param responder - gets the request, and returns the answer, a promise of it, or an async iterable of its chunks.
   *   An answer or chunk has up to 1 MiB. Return `{ payload, headers, expiresInMs }` to add headers or an expiry. If it
   *   throws an error, the asking peer gets the error's message, and for an `AnswerError` also its code and data
   * @returns a function that removes the responder
   * @throws HearsayError `bad-topic`; `bad-option` if this peer already has a responder for the topic; `closed`
   */
  answer<Name extends TopicOrPattern<Topics>>(
    topic: Name,
    responder: QuestionHandler<ReadValue<Topics, Name>, PayloadOf<AnsweredValue<Topics, Name>>>,
    options?: AnswerOptions,
  ): () => void;
  answer(topic: string, responder: QuestionHandler, options?: AnswerOptions): () => void {
    checkPlainNames(options, { awaitOnDrain: true });
    const awaitOnDrain = choice("awaitOnDrain", options?.awaitOnDrain ?? true, [true, false]);
    checkTopic(topic);
    this.#requireOpen();
    return this.#services.server.answer(topic, responder, "answer", awaitOnDrain);
  }

  /**
   * A map that all peers share, with one value for each key. The last write wins. With a data directory, the map is
   * stored there. To read values from before this peer's start, first await {@link Latest.ready}.
   *
   * @param name - 1 to 255 bytes of UTF-8, without `*` at the end. The same name is the same map at all peers
   * @throws HearsayError `bad-topic`; `bad-option` if this peer keeps the map in another file, or another map in this
   *   file; `closed`
   */
  latest(name: string, options: LatestOptions = {}): Latest {
    checkPlainNames(options, { file: true });
    this.#requireOpen();
    return this.#services.maps.latest(name, options);
  }

  /**
   * A shared list of things that are present, and at which peer: users in a room, connections, running jobs. The
   * entries of a peer disappear when it leaves or dies.
   *
   * @param name - 1 to 255 bytes of UTF-8, the same at all peers. `room:*` shows all lists that begin with `room:`, and
   *   each entry's `map` then names its list
   * @throws HearsayError `bad-topic`; `bad-option` if peers know only their neighbors; `closed`
   */
  presence(name: string): Presence;
  presence(name: string, options?: unknown): Presence {
    checkPlainNames(options, {});
    this.#requireFullDirectory("presence");
    return this.#services.maps.presence(name);
  }

  /**
   * Receives messages. The subscription first gets the messages that the network still remembers, unless `history` is
   * `none`. A peer also receives its own messages.
   *
   * @param topic - 1 to 255 bytes of UTF-8. `config/*` means all topics that begin with `config/`. For all topics, pass
   *   `*`, or no arguments. An explicit `undefined` is refused
   * @throws HearsayError `bad-topic`, `bad-option`, `closed`
   */
  subscribe<Name extends TopicOrPattern<Topics> = "*">(
    ...args: [] | [topic: Name, options?: SubscribeOptions | undefined]
  ): Subscription<ReadValue<Topics, Name>>;
  subscribe(...args: [topic?: string, options?: SubscribeOptions | undefined]): Subscription {
    const [topic, options = {}] = args;
    if (topic !== undefined && topic !== null) checkTopic(topic);
    else if (args.length > 0) throw missingValueError("the topic", topic, 'pass "*" for all topics', "bad-topic");
    if (typeof options === "function") {
      throw new HearsayError(
        "bad-option",
        "subscribe takes no function: read messages with for await (… of …), or use listen",
      );
    }
    checkNames(options, readerOptionsOf.subscribe);
    const request = checkedRequest(topic, options);
    const { replay, ...start } = this.#beginReading("subscription", request, options.history ?? "retained");
    return this.#services.subscribe({ ...request, ...start }, replay);
  }

  /**
   * Calls the handler with each new message on these topics. Each publisher's order holds across all topics and
   * listeners. The next call does not wait for a promise that the handler returns. So async handlers run concurrently,
   * without a limit. To handle one message at a time, use {@link subscribe}.
   *
   * The listener gets each message once, even if several of its topics match, and may start with messages that were
   * already in transit. Once it has had a message from a publisher, it gets every later one or a `gap`. That holds for
   * retained and unretained messages separately.
   *
   * @param topics - one or several. `config/*` means all topics that begin with `config/`
   * @returns a function that removes the listener
   * @throws HearsayError `bad-topic`, `bad-option`, `closed`
   */
  listen<Name extends TopicOrPattern<Topics>>(
    topics: Name | readonly Name[],
    handler: MessageHandler<ReadValue<Topics, Name>>,
    options?: MessageListenOptions,
  ): Listening;
  listen(topics: string | readonly string[], handler: MessageHandler, options: MessageListenOptions = {}): Listening {
    checkNames(options, readerOptionsOf.listen);
    const { echo = true, history = "none", onError, signal } = options;
    const awaitOnDrain = choice("awaitOnDrain", options.awaitOnDrain ?? true, [true, false]);
    const filter = filterOf([topics].flat(), options);
    if (filter.names.length === 0) throw new HearsayError("bad-topic", "listen needs at least one topic");
    if (typeof handler !== "function") throw new HearsayError("bad-option", "the handler must be a function");
    const muted = choice("echo", echo, [true, false]) ? undefined : this.id;
    const { replay, ...start } = this.#beginReading("listener", { filter, signal, order: "origin" }, history);
    const request = { filter, handler, muted, onError, signal, awaitOnDrain, claiming: options as ClaimOptions };
    return this.#services.listeners.add({ ...request, ...start }, replay);
  }

  #beginReading(
    reader: "subscription" | "listener",
    request: Pick<SubscriptionRequest, "filter" | "order" | "signal">,
    history: "retained" | "none",
  ): ReadingStart {
    choice("history", history, ["retained", "none"]);
    this.#requireOpen();
    const until = (isDone: () => boolean): Promise<void> => this.#until(isDone, ["caught-up"], request.signal);
    return beginReading({ runner: this.#runner, services: this.#services, until }, reader, request, history);
  }

  /**
   * Calls the listener for each event of this kind. An error in a listener becomes an unhandled rejection.
   * {@link drain} waits for the promise of an async listener.
   *
   * {@link close} first delivers the queued events. Once the peer refuses calls, events about the member list and about
   * ownership end, so their listeners can always call the peer. Events about links and lost data still follow.
   *
   * @returns a function that removes the listener
   * @throws HearsayError `bad-option` for an unknown event
   */
  on<Type extends keyof PeerEventMap>(
    type: Type,
    listener: Listener<PeerEventMap[Type]>,
    options?: ListenOptions,
  ): () => void {
    checkEvent(type);
    checkPlainNames(options, { signal: true });
    return this.#services.events.on(type, listener, options);
  }

  /** Removes a listener that {@link on} has added. */
  off<Type extends keyof PeerEventMap>(type: Type, listener: Listener<PeerEventMap[Type]>): void {
    this.#services.events.off(type, listener);
  }

  /**
   * A promise of the next event of this kind.
   *
   * @throws HearsayError `bad-option` for an unknown event; as a rejection: `aborted`, `closed`
   */
  once<Type extends keyof PeerEventMap>(type: Type, options?: ListenOptions): Promise<PeerEventMap[Type]> {
    checkEvent(type);
    checkPlainNames(options, { signal: true });
    return this.#services.schedule.pacing.paceUnordered(this.#services.events.once(type, options));
  }

  /** True if no other peer is linked or known. False if this peer is closed. */
  get isAlone(): boolean {
    return !this.#isClosed && this.#runner.call((core) => core.isAlone);
  }

  /** The peers that this one has a link to, as they are now. Empty if this peer is closed. */
  neighbors(): NeighborState[] {
    return this.#isClosed ? [] : [...this.#runner.call((core) => core.neighbors())];
  }

  /**
   * The member list: all known peers as they are now, with this peer and classic neighbors. It is in this peer's
   * memory, so reading it needs no network. Dead and left peers stay in it for ten minutes. Empty if this peer is
   * closed.
   *
   * @param options - `where`: only peers that match a filter, such as `{ status: "alive", tags: { role: "worker" } }`,
   *   or those for which a function returns true
   * @throws HearsayError `bad-option` for an unknown filter, an impossible value, or a filter outside `where`
   */
  peers(options: { readonly where?: PeersWhere } = {}): PeerState[] {
    const { where, ...misplaced } = options;
    const [name] = Object.keys(misplaced);
    if (name !== undefined) {
      throw new HearsayError("bad-option", `there is no option ${name}: pass filters as { where: { … } }`);
    }
    checkNarrowing(options, narrowingOf.peers);
    const wanted = isWanted(where);
    return this.#isClosed ? [] : this.#runner.call((core) => core.peers().filter(wanted));
  }

  /**
   * Replaces all tags of this peer. Each change goes to all peers.
   *
   * @param tags - short strings by name: at most 64, and 1,024 bytes of UTF-8 in all
   * @throws HearsayError `bad-option` for invalid tags; `closed`
   */
  setTags(tags: Tags): void {
    const { isObserver, maxPauseMs, stableName, zone, dataDirectory } = this.#traits;
    const own = ownTags(tags, isObserver, maxPauseMs, stableName, zone);
    const checked = dataDirectory === undefined ? own : withDataDirTag(own);
    this.#requireOpen();
    this.#runner.call((core, now) => core.setProfile(now, { tags: checked }));
    // A change to the local record emits no membership event, so invalidate what depends on tags by hand.
    this.#services.caller.providers.invalidate();
    this.#services.membership.tagsChanged();
  }

  /**
   * Waits until this peer has joined, and enough peers are alive, this one included. There is no timeout, unless you
   * pass one: `signal: AbortSignal.timeout(10_000)`.
   *
   * @returns the live peers
   * @throws HearsayError as a rejection: `bad-option`; `aborted`; `closed` if the peer is closed first
   */
  ready(options: ReadyOptions = {}): Promise<PeerState[]> {
    return this.#paced(async () => {
      checkPlainNames(options, { atLeast: true, signal: true });
      const { atLeast = this.#isWholeDeployment ? 1 : 2, signal } = options;
      checkedCount("atLeast", atLeast);
      this.#requireOpen();
      // Check the cheap count first. Listing all peers at every join would be quadratic in the size of the network.
      const isEnough = () =>
        this.#isDirectoryKnown &&
        this.#runner.call((core) => core.present + core.neighbors().length >= atLeast) &&
        this.peers({ where: { status: "alive" } }).length >= atLeast;
      await this.#until(isEnough, ["joined", "join", "alive", "link"], signal);
      return this.peers({ where: { status: "alive" } });
    });
  }

  /**
   * Waits until this peer has all messages that the network retained when it joined, or has reported them as a `gap`.
   * If you subscribe then, `buffered` is the number of those that it still retains, and all later ones are new. Listeners
   * with `history: "retained"` have been called with them by then. Without other peers, there is nothing to wait for.
   *
   * @throws HearsayError as a rejection: `aborted`; `closed` if the peer is closed first
   */
  caughtUp(options: { readonly signal?: AbortSignal | undefined } = {}): Promise<void> {
    return this.#paced(async () => {
      checkPlainNames(options, { signal: true });
      const { signal } = options;
      this.#requireOpen();
      await this.#until(() => this.#runner.call((core) => core.isCaughtUp), ["caught-up"], signal);
      const { schedule } = this.#services;
      if (!schedule.queue.isBehind) return;
      await schedule.wait(signal, ({ resolve }) => {
        schedule.queue.push({ bytes: 0, run: () => void resolve() });
        return [];
      });
    });
  }

  /** Waits until a condition is true. It is checked now, and at each of these events. */
  #until(isMet: () => boolean, types: (keyof PeerEventMap)[], signal: AbortSignal | undefined): Promise<void> {
    return this.#services.schedule.wait(signal, ({ resolve }) => {
      const check = (): void => {
        if (!this.#isClosed && isMet()) resolve();
      };
      check();
      return types.map((type) => this.#services.events.on(type, check));
    });
  }

  /** This peer's clock, in milliseconds since 1970. Unlike `Date.now()`, it never goes back. */
  now(): number {
    return this.#services.schedule.now;
  }

  /** The peer's counters since its start. All are 0 if this peer is closed. */
  counters(): PeerCounters {
    if (this.#isClosed) return { delivered: 0, published: 0, duplicates: 0, gaps: 0, dials: 0, checks: 0, repairs: 0 };
    return this.#runner.call((core) => core.counters);
  }

  /**
   * Leaves the network. Before that, it waits until running responders have finished, and until answers and messages
   * are acknowledged. The peer stays usable while responders run, but starts no more responders for other peers, whose
   * `ask` reports `left`. Subscriptions end after the messages in their buffers, and pending `publish` calls reject
   * with `closed`. Further calls return the same promise. Shared maps are flushed, and the event `storage` names the
   * writes that are lost. Unlike {@link drain}, it does not wait for this peer's own requests and jobs.
   *
   * @throws HearsayError `bad-option` as a rejection. The peer then stays open
   */
  close(options: CloseOptions = {}): Promise<void> {
    try {
      this.#closing ??= new GracefulShutdown(this.#services, closeLimitOf(options), this.#loneDirectory).close(() => {
        this.#refusesCalls = true;
      });
    } catch (error) {
      return Promise.reject(error);
    }
    return this.#closing;
  }

  /**
   * Stops accepting requests and jobs, finishes the accepted ones, and closes. Other peers send new calls elsewhere, so
   * no call fails. The drain also waits for this peer's own requests and jobs, for held locks, and for the handlers of
   * `listen`, `on` and `follow`. Until then the peer stays usable. Further calls return the same promise.
   *
   * @throws HearsayError as a rejection: `timeout` if work was still unfinished, in which case the peer is closed
   *   anyway; `alone` or `timeout` if messages of {@link enqueue} have reached no peer;
   *   `storage` if jobs or their results could not be saved; `bad-option`, in which case it stays open
   */
  drain(options: DrainOptions = {}): Promise<void> {
    try {
      this.#draining ??=
        this.#closing ??
        watchedPromise(
          new GracefulShutdown(this.#services, closeLimitOf(options) ?? drainTimeoutMs, this.#loneDirectory).drain(
            this,
          ),
          () => this.#services.drainHooks.awaited(),
        );
    } catch (error) {
      return Promise.reject(error);
    }
    return this.#draining;
  }

  /**
   * Makes {@link drain} call the hook and wait for its promise, while listeners and calls still work. A hook that is
   * added during a drain is called too. If it throws, `drain` finishes and then rejects with that error. If it never
   * ends, `drain` rejects with `timeout`. Its signal is aborted when the peer closes. {@link close} calls no hooks.
   *
   * For tasks that may never end, pass `{ backlog }`, a function that counts them. `drain` waits while that number
   * falls, for up to 3 s per task, and does not fail if tasks remain.
   *
   * For work that may be long, or may itself wait for the drain, pass {@link DrainTasks}. `drain` waits for these up to
   * its timeout, and then names the unfinished tasks in a warning instead of failing.
   *
   * @returns a function that removes the hook, unless it has been called
   * @throws HearsayError `bad-option`
   */
  onDrain(hook: DrainHook | { backlog(): number } | DrainTasks): () => void {
    const { drainHooks } = this.#services;
    const work = (typeof hook === "object" ? hook : undefined) as DrainTasks | undefined;
    const removers: (() => void)[] = [];
    if (typeof work?.backlog === "function") removers.push(drainHooks.addBacklog(() => work.backlog!()));
    if (typeof work?.tasks === "function") removers.push(drainHooks.addTasks(work));
    if (removers.length === 0) return drainHooks.add(hook as DrainHook);
    return () => {
      for (const remove of removers) remove();
    };
  }

  /** True from the call of {@link drain} or {@link close} on. */
  get isDraining(): boolean {
    return this.#draining !== undefined || this.#closing !== undefined;
  }

  /**
   * Lets the process end while this peer is open, like `unref` of Node's servers. Promises of this peer don't keep the
   * process running either. Other peers then report a death. To leave gracefully, close the peer on `beforeExit`.
   *
   * @returns this peer
   */
  unref(): this {
    this.#runner.unref();
    return this;
  }

  /** The same as {@link close}, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Makes a call that sends something, through the interceptors. */
  #sending<Options extends NoteOptions, Result>(
    kind: OutgoingCall["kind"],
    topic: string,
    payload: Uint8Array | string,
    options: Options,
    send: (options: Options) => Promise<Result>,
  ): Promise<Result> {
    const { interceptors, schedule } = this.#services;
    const promise = interceptors.sending(kind, topic, payload, options, send);
    // The messages of a burst share one promise, and pacing would allocate one for each.
    if (kind === "enqueue" && inBursts in Object(options)) return promise;
    const isMessage = kind === "publish" || kind === "send" || kind === "enqueue";
    return isMessage ? schedule.pacing.paceMessage(promise) : schedule.pacing.pace(promise);
  }

  #paced<Result>(call: () => Promise<Result>): Promise<Result> {
    return this.#services.schedule.pacing.paceUnordered(call());
  }

  /** Native peers that are alive or suspect, this one included. */
  #present(): NativePeerState[] {
    return this.peers({ where: { status: ["alive", "suspect"], dialect: "native" } }) as NativePeerState[];
  }

  /** Whether it is normal for this peer to be alone: it has a data directory, and no seeds or peers to look for. */
  get #isWholeDeployment(): boolean {
    return this.#traits.dataDirectory !== undefined && !this.#traits.hasContacts;
  }

  get #loneDirectory(): DataDirectory | undefined {
    return this.#isWholeDeployment ? this.#traits.dataDirectory : undefined;
  }

  get #isDirectoryKnown(): boolean {
    return !this.#isClosed && this.#runner.call((core) => core.isDirectoryKnown);
  }

  #known(id: string): NativePeerState {
    const peer = this.#runner.call((core) => core.peer(id as PeerId) as NativePeerState | undefined);
    if (peer === undefined) throw new HearsayError("gone", `no peer ${id} is known`);
    return peer;
  }

  get #isClosed(): boolean {
    return this.#refusesCalls || this.#services.schedule.isEnded;
  }

  #requireOpen(): void {
    if (this.#isClosed) throw closedError();
  }

  /**
   * Guards methods that need the full member list. Peers that know only their neighbors would disagree on the result.
   */
  #requireFullDirectory(method: string): void {
    this.#requireOpen();
    if (this.#traits.directory === "full") return;
    throw new HearsayError("bad-option", `${method} needs to know all peers: start them with directory: "full"`);
  }

  #mayPublish({ retain = true }: Pick<PublishOptions, "retain">): void {
    if (typeof retain !== "boolean") throw new HearsayError("bad-option", "retain must be true or false");
    if (retain) this.#requireOpen();
    else this.#requireFullDirectory("retain: false");
  }
}
