/**
 * Sends each request to one responder: the less busy of two at random (Mitzenmacher, *The power of two choices*, 2001),
 * near ones first, or the owner of its key.
 */

import type { PeerState } from "../../core/model/record.js";
import type { Random } from "../../core/random.js";
import { HearsayError } from "../errors.js";
import { ownerOf } from "../membership/ownership.js";
import { type Note, writeNote } from "../messages/message-note.js";
import type { Bytes } from "../messages/payload.js";
import { Answer, type Miss } from "../outbound/unicast.js";
import type { PeerRequests } from "../runner.js";
import { AnswerStream } from "./answer-stream.js";
import { Call, type CallRequest, type CallSources, errorOf, withTimeout } from "./call.js";
import { nearest } from "./locality.js";
import type { Provider } from "./providers.js";

/** A request, checked. */
export interface RequestArguments extends CallRequest {
  readonly key: string | undefined;
  readonly retry: boolean;
  /** Undefined: all peers are wanted. */
  readonly isWanted: ((peer: PeerState) => boolean) | undefined;
}

/** A handshake around the world takes less. After 1 s a relay would carry the request, which then could not move. */
const handshakeMaxMs = 500;
/**
 * Without a link to any responder, a second one is dialed after so many of these waits, and the request takes the link
 * that stands first. Under overload no relay carries it, and the busiest processes need up to 10 s for a handshake.
 */
const waitsBeforeSecondDial = 3;
/**
 * After this many refusals, a request skips the responders that have refused earlier ones. If all are overloaded, a
 * tour of all would multiply their load, and end in a timeout.
 */
const refusalsMax = 2;

/** One request, until its answer or the first piece of its stream is here. */
export class Request extends Call<Answer | AnswerStream> {
  declare protected readonly request: RequestArguments;
  /** Those that have refused it, or have died with it. */
  #tried: Provider[] | undefined;
  #refusals = 0;
  /** Why the last attempt has failed, if that says more than `no-responder`. */
  #error: HearsayError | undefined;
  /** Before `no-responder`, it waits for the offers that are on their way. */
  #check: "due" | "running" | "done" = "due";
  /** Whether it has waited for a handshake in vain. */
  #needsLink = false;
  #sentAt = 0;
  readonly #deadline: number;

  constructor(request: RequestArguments, sources: CallSources) {
    super(request, sources);
    const { now } = sources.schedule;
    this.#deadline = now + request.timeoutMs;
    this.begin();
    this.place(now);
  }

  /** Sends it if a responder is known. Otherwise it waits or fails. */
  place(now: number = this.sources.schedule.now): void {
    if (this.isSettled) return;
    const { providers, parked } = this.sources;
    const { topic, payload, note } = this.request;
    const isPrepared = providers.prepare();
    let provider: Provider | undefined;
    try {
      provider = isPrepared ? this.#choose(now) : undefined;
    } catch (error) {
      // It comes from the application's `where`.
      this.fail(error);
      return;
    }
    if (provider !== undefined) {
      this.#sentAt = this.sources.schedule.clockMs();
      provider.load.onSent(this.#sentAt);
      provider.failures.chosen(topic, now);
      this.send(provider, { topic, payload, note: writeNote(withTimeout(note, this.#deadline - now)) }, "none");
      if (this.request.key === undefined) this.#watchHandshake(provider);
      return;
    }
    // Under overload, a poll for each refused request would add to it.
    if (this.#error?.code === "busy") {
      this.fail(this.#error);
      return;
    }
    if (isPrepared && this.#check === "due") {
      this.#check = "running";
      providers.check(() => {
        this.#check = "done";
        if (parked.delete(this)) this.place();
      });
    }
    if (this.#check !== "done" || providers.isAwaiting) parked.add(this);
    else this.fail(this.#error ?? new HearsayError("no-responder", `no living peer answers ${JSON.stringify(topic)}`));
  }

  answered(payload: Bytes, note: Note | undefined): void {
    const { peer, failures, load } = this.provider!;
    failures.succeeded(this.request.topic);
    load.onAnswered(this.sources.schedule.clockMs(), this.#sentAt);
    if (note?.state === undefined) this.succeed(new Answer(peer, payload, note));
    else {
      const stream = new AnswerStream(this.request, this.sources, peer, payload, note);
      this.succeed(stream);
      // Without a gap: a call that is not open may be cancelled at any time.
      this.sources.open.set(this.request.note.call, stream);
    }
  }

  missing(reason: Miss, message: string, note: Note | undefined): void {
    const provider = this.provider!;
    const { topic, retry } = this.request;
    provider.load.onEnded();
    this.provider = undefined;
    if (!provider.isLegacy) this.sources.providers.unanswered(provider.peer, reason);
    if (reason === "no-handler") this.sources.providers.refused(provider, topic);
    else this.#error = errorOf(reason, message, topic, provider.peer, note);
    if (reason === "busy") {
      provider.load.onBusy();
      this.#refusals++;
    }
    const { schedule } = this.sources;
    if (note?.detail !== undefined) provider.failures.succeeded(topic);
    else if (reason === "failed") schedule.soon(() => provider.failures.failed(note?.handler ?? topic, schedule.now));
    // What has expired, or could not be delivered, may be the first piece of a stream that now waits for its reader.
    if (note?.state === "piece" || (reason === "failed" && note === undefined && !provider.isLegacy)) {
      schedule.soon(() => this.sources.providers.cancel(provider.peer, { call: this.request.note.call }));
    }
    const hasNotBegun = reason === "no-handler" || reason === "busy";
    if (!hasNotBegun && !(retry && (reason === "dead" || reason === "left"))) this.fail(this.#error);
    else {
      this.#tried = [...(this.#tried ?? []), provider];
      schedule.soon(() => this.place());
    }
  }

  protected ended(provider: Provider | undefined): void {
    if (provider !== undefined) provider.load.onEnded();
    else this.sources.parked.delete(this);
  }

  /** A request that still waits for its link moves to a responder that has one, like gRPC's transparent retry. */
  #watchHandshake(provider: Provider, waits = 1): void {
    const { schedule, providers } = this.sources;
    if (providers.responders(this.request.topic).length < 2 || provider.isLegacy || this.#isLinked(provider)) return;
    schedule.after(handshakeMaxMs, () => {
      if (this.provider !== provider) return;
      try {
        const all = this.#candidates();
        if (!all.some((one) => one !== provider && this.#isLinked(one))) {
          if (waits === waitsBeforeSecondDial) this.#dialNext(all, provider);
          this.#watchHandshake(provider, waits + 1);
          return;
        }
      } catch (error) {
        // It comes from the application's `where`.
        this.fail(error);
      }
      if (this.isSettled || !this.sources.requests.withdraw(this.token)) return;
      provider.load.onEnded();
      this.provider = undefined;
      this.#needsLink = true;
      this.place();
    });
  }

  /** All requests that wait for one responder pick the same second one. */
  #dialNext(all: readonly Provider[], stalled: Provider): void {
    const next = all[(all.indexOf(stalled) + 1) % all.length];
    if (next === undefined || this.#isLinked(stalled)) return;
    this.sources.schedule.runner.call(
      (core, now) => !core.permits("optional") && core.prepareLink(now, next.peer.id, true),
    );
  }

  #isLinked({ peer }: Provider): boolean {
    return this.sources.schedule.runner.call((core) => core.isLinkedTo(peer.id));
  }

  #candidates(): readonly Provider[] {
    const { topic, isWanted } = this.request;
    let all = this.sources.providers.responders(topic);
    if (this.#tried !== undefined) all = all.filter((provider) => !this.#tried!.includes(provider));
    if (this.#refusals >= refusalsMax) all = all.filter(({ load }) => !load.isRejecting);
    return isWanted === undefined ? all : all.filter(({ peer }) => isWanted(peer));
  }

  #choose(now: number): Provider | undefined {
    const { topic, key } = this.request;
    const { random } = this.sources;
    let choices = this.#candidates();
    if (choices.length < 2) return choices[0];
    choices = preferred(choices, ({ refused }) => refused.size === 0 || !refused.has(topic));
    if (key !== undefined) {
      // A suspect keeps its keys, as with `owner`.
      const peers = choices.map(({ peer }) => peer);
      return choices[peers.indexOf(ownerOf(key, peers)!)];
    }
    choices = preferred(choices, ({ peer }) => peer.status === "alive");
    if (this.#refusals > 0) choices = preferred(choices, ({ load }) => !load.isRejecting);
    choices = preferred(choices, ({ failures }) => failures.isEmpty || !failures.isEjected(topic, now));
    choices = this.sources.schedule.runner.call((core, at, clockMs) =>
      nearest(
        core,
        at,
        clockMs,
        !core.permits("optional") || this.#needsLink ? linked(core, at, choices, random) : choices,
      ),
    );
    if (choices.length === 1) return choices[0];
    const first = random.below(choices.length);
    const one = choices[first]!;
    const other = choices[(first + 1 + random.below(choices.length - 1)) % choices.length]!;
    return other.load.inFlight < one.load.inFlight ? other : one;
  }
}

/**
 * The responders that need no further handshake. While processors are short, one may take longer than any request: a
 * busy Node.js process accepts one connection in each turn of its event loop. If all have calls open, a link to one
 * more is opened in the background.
 */
function linked(core: PeerRequests, now: number, all: readonly Provider[], random: Random): readonly Provider[] {
  const ready = all.filter(({ peer }) => core.isLinkedTo(peer.id));
  if (ready.length === 0) return preferred(all, ({ load }) => load.inFlight > 0);
  // A neighbor's link also carries the trees, whose backlog can take seconds to read.
  const free = ready.filter(({ peer }) => !core.hasBacklogWith(peer.id));
  if (ready.length < all.length && ready.every(({ load }) => load.inFlight > 0)) {
    const others = all.filter((provider) => !ready.includes(provider));
    core.prepareLink(now, others[random.below(others.length)]!.peer.id, free.length === 0);
  }
  return preferred(free.length > 0 ? free : ready, ({ load }) => load.inFlight === 0);
}

/** The good ones, if there are any. */
function preferred(all: readonly Provider[], isGood: (provider: Provider) => boolean): readonly Provider[] {
  if (all.every(isGood)) return all;
  const good = all.filter(isGood);
  return good.length > 0 ? good : all;
}
