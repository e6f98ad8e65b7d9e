/**
 * Sends each request to one responder. A request with a key goes to the key's owner. Any other request goes to the less
 * busy of two random responders (Mitzenmacher, *The power of two choices*, 2001), and nearby responders are preferred.
 */

import type { PeerState } from "../../../protocol/core/model/record.ts";
import type { Random } from "../../../protocol/core/random.ts";
import { HearsayError } from "../errors.ts";
import { ownerOf } from "../membership/ownership.ts";
import { type Note, writeNote } from "../messages/message-note.ts";
import type { Bytes } from "../messages/payload.ts";
import { Answer, type NoReplyReason } from "../outbound/unicast.ts";
import type { PeerRequests } from "../runner.ts";
import { AnswerStream } from "./answer-stream.ts";
import { Call, type CallRequest, type CallSources, errorOf, withTimeout } from "./call.ts";
import { nearest } from "./locality.ts";
import { OwnerBacklog } from "./owner-backlog.ts";
import type { Provider } from "./providers.ts";

/** The validated arguments of `request`. */
export interface RequestArguments extends CallRequest {
  readonly key: string | undefined;
  readonly retry: boolean;
  /** The filter for responders. Undefined if any peer may answer. */
  readonly isWanted: ((peer: PeerState) => boolean) | undefined;
}

/**
 * How long a request waits for a connection before it is rerouted. That is enough for an intercontinental handshake,
 * and less than the 1 s after which it would be sent through a relay and could no longer be withdrawn.
 */
const handshakeMaxMs = 500;
/**
 * Under overload requests are not relayed, and a busy process can take 10 s for a handshake. So if no responder is
 * connected after this many waits, a second one is dialed, and the request uses whichever connects first.
 */
const waitsBeforeSecondDial = 3;
/**
 * If all responders are overloaded, trying each one multiplies their load and ends in a timeout. So after this many
 * `busy` replies, a request skips the responders that have recently rejected other requests.
 */
const refusalsMax = 2;
/**
 * A refused keyed request is not resent in the last tenth of its timeout, up to this long. If it were in flight at its
 * timeout, the caller would get `timeout` instead of `busy`, and could not know that it has never started.
 */
const resendMarginMaxMs = 1_000;

/**
 * One request, until its answer or the first chunk of its stream arrives. It is parked while no responder is known, and
 * otherwise in flight at one. Without `retry`, it is rerouted only if it has certainly not started. A keyed request that
 * its owner refuses as `busy` waits in that owner's backlog instead, until that resends or sheds it.
 *
 * Specification: docs/internals/protocol/calls.md, "Routing".
 */
export class Request extends Call<Answer | AnswerStream> {
  declare protected readonly request: RequestArguments;
  /** Responders that have refused this request, or died while they had it. */
  #tried: Provider[] | undefined;
  #refusals = 0;
  /** The error to report if no other responder is found. Undefined means `no-responder`. */
  #error: HearsayError | undefined;
  /** A new responder may not be known here yet, so the network is polled before failing with `no-responder`. */
  #check: "due" | "running" | "done" = "due";
  /** Set after a handshake has taken too long. The request then prefers responders that are already connected. */
  #needsLink = false;
  /** Set while a keyed request waits for its busy owner. */
  #ownerWait: { readonly describe: () => HearsayError; readonly cancel: () => void } | undefined;
  /** The backlog that the request has last waited in, until the request is finished or shed. */
  #backlog: OwnerBacklog | undefined;
  #sentAt = 0;
  /** When the request was called, on the wall clock. */
  readonly #calledAt: number;
  #isAnswered = false;
  readonly #deadline: number;

  constructor(request: RequestArguments, sources: CallSources) {
    super(request, sources);
    const { now } = sources.schedule;
    this.#deadline = now + request.timeoutMs;
    this.#calledAt = sources.schedule.clockMs();
    this.begin();
    this.place(now);
  }

  /** Sends the request to a responder. If none is known, polls the network for one before failing. */
  place(now: number = this.sources.schedule.now): void {
    if (this.isSettled) return;
    const { providers, parked } = this.sources;
    const { topic, payload, note } = this.request;
    const isPrepared = providers.prepare();
    // Any call of the core can run a timer that changes the responders. Parked requests see that change only in the
    // next microtask, so this one waits with them, or it would overtake those that were made before it.
    if (parked.size > 0 && providers.isAdvanceDue) {
      parked.add(this);
      return;
    }
    let provider: Provider | undefined;
    try {
      provider = isPrepared ? this.#choose(now) : undefined;
    } catch (error) {
      // The application's `where` predicate has thrown.
      this.fail(error);
      return;
    }
    if (provider !== undefined) {
      parked.delete(this);
      this.#sentAt = this.sources.schedule.clockMs();
      provider.load.onSent(this.#sentAt);
      if (this.request.key !== undefined) this.#backlogOf(provider).onSent(this.#sentAt, provider.load.inFlight);
      provider.failures.chosen(topic, now);
      this.send(provider, { topic, payload, note: writeNote(withTimeout(note, this.#deadline - now)) }, "none");
      if (this.request.key === undefined) this.#watchHandshake(provider);
      return;
    }
    // All responders are overloaded. Polling for more after each rejected request would add to the load, so fail now.
    if (this.#error?.code === "busy") {
      this.fail(this.#error);
      return;
    }
    if (isPrepared && this.#check === "due") {
      this.#check = "running";
      providers.check(() => {
        this.#check = "done";
        if (parked.has(this)) this.place();
      });
    }
    if (this.#check !== "done" || providers.isAwaiting) parked.add(this);
    else this.fail(this.#error ?? new HearsayError("no-responder", `no living peer answers ${JSON.stringify(topic)}`));
  }

  answered(payload: Bytes, note: Note | undefined): void {
    const { peer, failures, load } = this.provider!;
    const { topic, timeoutMs, key } = this.request;
    const { schedule, providers } = this.sources;
    const clockMs = schedule.clockMs();
    this.#isAnswered = true;
    this.#onFinishedBy(this.provider!);
    failures.succeeded(topic);
    load.onAnswered(clockMs, this.#sentAt, topic, timeoutMs);
    if (key === undefined) providers.zonePreference(topic)?.onAnswered(this.provider!, clockMs - this.#sentAt);
    if (note?.state === undefined) this.succeed(new Answer(peer, payload, note));
    else {
      const stream = new AnswerStream(this.request, this.sources, peer, payload, note);
      this.succeed(stream);
      // `succeed` has unregistered the call. Register the stream at once, or it could be canceled as abandoned.
      this.sources.open.set(this.request.note.call, stream);
    }
  }

  missing(reason: NoReplyReason, message: string, note: Note | undefined): void {
    const provider = this.provider!;
    const { topic, retry } = this.request;
    provider.load.onEnded();
    this.provider = undefined;
    this.sources.providers.unanswered(provider.peer, reason);
    if (reason === "busy" && this.request.key !== undefined) {
      provider.load.onBusy();
      this.#awaitOwner(provider, () => errorOf(reason, message, topic, provider.peer), note?.isStanding === true);
      return;
    }
    if (reason === "failed") this.#onFinishedBy(provider);
    if (reason !== "no-handler") this.#error = errorOf(reason, message, topic, provider.peer, note);
    if (reason === "busy") {
      provider.load.onBusy();
      this.#refusals++;
    }
    const { schedule } = this.sources;
    if (reason === "expired" || reason === "timeout")
      provider.load.onAbandoned(schedule.clockMs(), this.#sentAt, topic);
    if (note?.detail !== undefined) provider.failures.succeeded(topic);
    else if (reason === "failed") schedule.soon(() => provider.failures.failed(note?.handler ?? topic, schedule.now));
    // An expired or undeliverable reply may have begun a stream. Cancel it, or it would wait for credit forever.
    if (note?.state === "piece" || (reason === "failed" && note === undefined)) {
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
    this.#backlog?.onGivenUp(this.#ageMs);
    if (provider === undefined) {
      this.sources.parked.delete(this);
      this.#ownerWait?.cancel();
      return;
    }
    provider.load.onEnded();
    if (!this.#isAnswered) provider.load.onAbandoned(this.sources.schedule.clockMs(), this.#sentAt, this.request.topic);
  }

  protected override timeoutError(): HearsayError {
    return this.#ownerWait?.describe() ?? super.timeoutError();
  }

  get #ageMs(): number {
    return this.sources.schedule.clockMs() - this.#calledAt;
  }

  #backlogOf(owner: Provider): OwnerBacklog {
    owner.backlog ??= new OwnerBacklog(this.sources.schedule);
    return owner.backlog;
  }

  #onFinishedBy({ backlog }: Provider): void {
    this.#backlog = undefined;
    backlog?.onFinished(this.#ageMs);
  }

  /**
   * Routes the request again later, by which time its key may have another owner. Safe to call during a core input.
   *
   * @param isStanding - whether the owner's queue has not emptied for so long that the request may have to be shed
   */
  #awaitOwner(owner: Provider, describe: () => HearsayError, isStanding: boolean): void {
    const { schedule, open, providers } = this.sources;
    const { note, timeoutMs } = this.request;
    const backlog = this.#backlogOf(owner);
    const cancel = backlog.add({
      call: note.call,
      resend: () => {
        if (this.#deadline - schedule.now < Math.min(timeoutMs / 10, resendMarginMaxMs)) return;
        this.#ownerWait = undefined;
        this.place();
      },
      shed: () => {
        this.#backlog = undefined;
        providers.shedRequests++;
        this.fail(describe());
      },
    });
    this.#backlog = backlog;
    this.#ownerWait = { describe, cancel };
    if (isStanding)
      schedule.soon(() => backlog.onStandingRefusal(owner.load.inFlight, open.size + providers.shedRequests));
  }

  /**
   * If a request is stuck behind a handshake, reroutes it to a responder that is already connected, like gRPC's
   * transparent retry.
   */
  #watchHandshake(provider: Provider, waits = 1): void {
    const { schedule, providers } = this.sources;
    if (providers.responders(this.request.topic).length < 2 || this.#isLinked(provider)) return;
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
        // The application's `where` predicate has thrown.
        this.fail(error);
      }
      if (this.isSettled || !this.sources.unicast.withdraw(this.token)) return;
      provider.load.onEnded();
      this.provider = undefined;
      this.#needsLink = true;
      this.place();
    });
  }

  /** Dials a second responder. The choice is deterministic, so all requests stuck on one responder share one dial. */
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
    if (key !== undefined) {
      // Suspected peers are not filtered out here, so that a brief stall does not move keys. `Peer.owner` does the
      // same.
      const { providers, table } = this.sources;
      if (table.own.isWithdrawn && providers.agreesWithOwners) choices = choices.filter(({ peer }) => !peer.isSelf);
      const peers = choices.map(({ peer }) => peer);
      return choices[peers.indexOf(ownerOf(key, peers)!)];
    }
    choices = preferred(choices, ({ peer }) => peer.status === "alive");
    if (this.#refusals > 0) choices = preferred(choices, ({ load }) => !load.isRejecting);
    choices = preferred(choices, ({ failures }) => failures.isEmpty || !failures.isEjected(topic, now));
    choices = this.sources.schedule.runner.call((core, at, clockMs) => {
      const ready = !core.permits("optional") || this.#needsLink ? linked(core, at, choices, random) : choices;
      return nearest(core, at, clockMs, this.sources.providers.zonePreference(topic)?.narrow(clockMs, ready) ?? ready);
    });
    if (choices.length === 1) return choices[0];
    const first = random.below(choices.length);
    const one = choices[first]!;
    const other = choices[(first + 1 + random.below(choices.length - 1)) % choices.length]!;
    return other.load.inFlight < one.load.inFlight ? other : one;
  }
}

/**
 * Prefers responders that are already connected. Under CPU overload a handshake can take longer than any request,
 * because Node.js accepts only one connection per turn of its event loop. If all connected responders are busy, one
 * more is dialed in the background.
 */
function linked(core: PeerRequests, now: number, all: readonly Provider[], random: Random): readonly Provider[] {
  const ready = all.filter(({ peer }) => core.isLinkedTo(peer.id));
  if (ready.length === 0) return preferred(all, ({ load }) => load.inFlight > 0);
  // Avoid backlogged links. A link to a neighbor also carries broadcast traffic, which can take seconds to read.
  const free = ready.filter(({ peer }) => !core.hasBacklogWith(peer.id));
  if (ready.length < all.length && ready.every(({ load }) => load.inFlight > 0)) {
    const others = all.filter((provider) => !ready.includes(provider));
    core.prepareLink(now, others[random.below(others.length)]!.peer.id, free.length === 0);
  }
  return preferred(free.length > 0 ? free : ready, ({ load }) => load.inFlight === 0);
}

/** Filters the providers, but returns all of them if none qualifies. */
function preferred(all: readonly Provider[], isGood: (provider: Provider) => boolean): readonly Provider[] {
  if (all.every(isGood)) return all;
  const good = all.filter(isGood);
  return good.length > 0 ? good : all;
}
