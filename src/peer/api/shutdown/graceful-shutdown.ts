/** The steps of `drain` and `close`: what a peer waits for before it leaves. */

import type { PeerProcess } from "../../../protocol/core/session/remote-process.ts";
import { type DataDirectory, processName } from "../data-directory.ts";
import { HearsayError } from "../errors.ts";
import { memberListEvents } from "../events/peer-events.ts";
import type { CloseOptions } from "../outbound/call-options.ts";
import { fetchMs } from "../outbound/stranded-messages.ts";
import type { PeerServices } from "../peer-services.ts";
import type { PeerRunner } from "../runner.ts";
import { describeOpenWork, describeTasks } from "./drain-report.ts";

/** Default timeout for running responders, and for each further acknowledgement. */
const stepTimeoutMs = 500;

/**
 * Timeout for callers to acknowledge the drain. A frozen caller is declared dead sooner. The timeout restarts while
 * data is arriving, because a caller's acknowledgement is queued behind its earlier messages.
 */
const callersTimeoutMs = 5_000;

/** A backlog may never empty, so the drain moves on if it has not shrunk for this long. */
const stallMaxMs = 3_000;

/**
 * The time for the last messages to reach the kernel of a busy subscriber, even if the timeout is used up. Linux delays
 * a TCP acknowledgement by up to 200 ms.
 */
const depositMinMs = 250;

/** Default timeout for the handover to a peer that stays. The core gives up much sooner if it makes no progress. */
const handoverMaxMs = 10_000;

/** How often a long drain tells the logger what it is waiting for. */
const reportIntervalMs = 5_000;

const strandedMessage =
  "the peer was closed before a busy process of its data directory had acknowledged its last messages, so they may be lost: call drain, with a timeoutMs that outlasts the stall";

/**
 * One call of `close` or `drain`. All of its waits share the caller's timeout.
 *
 * A drain has four steps:
 *
 * 1. It withdraws the responders and workers, waits until callers know that, and fetches the retained messages that
 *    were published so far. Messages that are still missing then cause no error and no `gap`.
 * 2. It waits for the calls that this peer handles, even if their callers are gone, and for its own calls, locks and
 *    drain hooks that are open at this point.
 * 3. It unsubscribes the listeners, and waits for their calls, for the remaining calls, locks and hooks, and for the
 *    backlogs. Direct messages are still admitted, unless their topic has no reader: see also `Listeners.admits`.
 * 4. It refuses further direct messages, waits for the handlers of those that it has acknowledged, and closes.
 *
 * A close waits for running responders, runs the queued listener calls without awaiting their promises, flushes maps and
 * messages, hands its recent messages to a peer that stays, and tells its neighbors and seeds that it leaves. It stops
 * the runner even if a step has thrown.
 *
 * Specification: docs/internals/protocol/calls.md, "Draining".
 */
export class GracefulShutdown {
  readonly #runner: PeerRunner;
  readonly #services: PeerServices;
  /** What remains of the caller's timeout. Undefined if none was given, and each step then uses its own default. */
  #remainingMs: number | undefined;
  readonly #loneDirectory: DataDirectory | undefined;

  /** @param loneDirectory - the peer's data directory, if its processes are the only other peers */
  constructor(services: PeerServices, limitMs: number | undefined, loneDirectory: DataDirectory | undefined) {
    this.#loneDirectory = loneDirectory;
    this.#runner = services.schedule.runner;
    this.#services = services;
    this.#remainingMs = limitMs;
  }

  /**
   * Lets requests, jobs and handlers end, while the peer takes no new ones. Then it closes the peer.
   *
   * @throws HearsayError `timeout` if any of them is unfinished at the timeout
   */
  async drain(peer: { close(options: CloseOptions): Promise<void> }): Promise<void> {
    const limitMs = this.#remainingMs;
    const { server, caller, listeners, unicast, schedule, drainHooks, unclaimed } = this.#services;
    const calls = (): number => server.runs.calls + caller.open + drainHooks.unfinished + drainHooks.holds.size;
    drainHooks.begin(limitMs!);
    server.withdraw("draining");
    this.#reportLater(reportIntervalMs);
    const callersMs = schedule.isEnded ? 0 : await this.#sync();
    const isCutOff = await this.#finishDownloads();
    // Running handlers may depend on state that listeners update, so listeners stay subscribed until those finish. Only
    // the calls that are open now are awaited, because listeners could keep starting new ones forever.
    const begun = [caller.barrier(), drainHooks.barrier()];
    const begunTasks = new Set(drainHooks.tasks);
    await this.#finishStep(
      () => server.runs.calls === 0 && begun.every((isDone) => isDone()),
      () => begunTasks.size > 0 && drainHooks.tasks.some((task) => begunTasks.has(task)),
    );
    listeners.unsubscribe();
    this.#admitMessages((topic) => listeners.admits(topic) && !unclaimed.lacksReader(topic));
    const areCalled = schedule.queue.barrier();
    const hasTasks = (): boolean => drainHooks.tasks.length > 0;
    await this.#finishStep(() => areCalled() && calls() + listeners.pending === 0, hasTasks);
    await this.#finishBacklog(() => drainHooks.backlog);
    if (callersMs > 0) await this.#waitUntil(() => server.isWithdrawalKnown, callersMs, callersMs);
    // A task may need a reply that arrives at a listener with `awaitOnDrain: false`, so keep admitting those topics.
    this.#admitMessages((topic) => hasTasks() && listeners.isUnawaited(topic));
    await this.#finishBacklog(() => this.#services.directBacklog);
    const running = (): number => (schedule.isEnded ? 0 : calls() + listeners.running);
    await this.#waitUntil(() => running() === 0, Number.POSITIVE_INFINITY);
    let unfinished = schedule.isEnded ? 0 : running() + Number(isCutOff);
    if (hasTasks()) {
      await this.#waitUntil(() => !hasTasks() && running() === 0, Number.POSITIVE_INFINITY);
      // Unfinished tasks only cause a warning. Running calls may belong to them, so recount only if no task is left.
      if (!hasTasks()) unfinished = Math.max(unfinished, running());
      else if (!schedule.isEnded) {
        const { advice } = this.#services.listenerTasks;
        const what = `drain has given up after ${limitMs} ms on ${describeTasks(drainHooks.tasks)}`;
        this.#services.warn(advice === undefined ? what : `${what}. ${advice}`);
      }
    }
    const advice = new Set(drainHooks.holds.values().map((hold) => `. ${hold.advice}`));
    const openWork =
      unfinished > 0 ? `. It was waiting for ${describeOpenWork(this.#services)}${[...advice].join("")}` : "";
    drainHooks.finish();
    await peer.close({ timeoutMs: Math.max(this.#remainingMs!, stepTimeoutMs) });
    unfinished += unicast.lostAnswers;
    if (drainHooks.errors.length > 0) throw drainHooks.errors[0];
    if (unfinished === 0) return;
    throw new HearsayError(
      "timeout",
      `the peer was closed after ${limitMs} ms, with ${unfinished} calls unfinished${openWork}`,
    );
  }

  /** @param refuseCalls - is called when responders and listeners no longer need the peer */
  async close(refuseCalls: () => void): Promise<void> {
    const { publications, server, internalCalls, maps, membership, schedule, drainHooks } = this.#services;
    const { closeHooks } = drainHooks;
    const { lossEvents } = this.#services;
    try {
      server.withdraw("closing");
      const running = (): number => server.running + internalCalls.running;
      // A drain has already waited for the elected tasks.
      const awaited = (): number =>
        running() + (drainHooks.phase === "finished" ? -server.runs.unawaited : membership.elections.unfinished);
      if (awaited() > 0) await this.#waitUntil(() => awaited() === 0, stepTimeoutMs);
      // A responder with `awaitOnDrain: false` may itself have started the drain. Give it time to send its reply.
      if (drainHooks.phase === "finished" && server.runs.unawaited > 0) {
        await this.#waitUntil(() => running() === 0, stepTimeoutMs, stepTimeoutMs);
      }
      this.#admitMessages(() => false);
      this.#services.events.releaseFor(memberListEvents);
      // A listener may have called `close`, and the other listeners of its event must still get that event.
      if (schedule.queue.isBehind || this.#services.events.isDelivering(memberListEvents))
        await this.#finishListeners();
      refuseCalls();
      this.#services.events.mute(memberListEvents);
      membership.followers.end();
      if (closeHooks.size > 0) await Promise.all([...closeHooks].map((hook) => hook()));
      // A simulated crash may have ended the core during the waits above, and then nothing can be sent.
      if (!this.#services.schedule.isEnded) {
        publications.flush();
        // No default timeout is needed here, because a map flush times out by itself.
        if (maps.isUsed) await maps.close((isDone) => this.#waitUntil(isDone, Number.POSITIVE_INFINITY));
        if (this.#unacked > 0) await this.#flushMessages();
        if (this.#loneDirectory === undefined) await this.#awaitFetch();
        if (!schedule.isEnded) {
          const isHandedOver = this.#runner.call((core, now) => core.handOver(now));
          if (!isHandedOver()) await this.#waitUntil(isHandedOver, handoverMaxMs);
        }
        if (this.#loneDirectory !== undefined) await this.#awaitBusySubscribers(this.#loneDirectory);
        // Deliver the replies that have already arrived, or their calls would be rejected with `closed`.
        if (schedule.queue.isBehind) await this.#finishListeners();
        // One directory has no partition, and the wait for its busy subscribers has reported what they may miss.
        if (this.#loneDirectory === undefined && !schedule.isEnded) this.#services.sender.reportStranded();
      }
      if (!this.#services.schedule.isEnded) this.#runner.call((core, now) => core.leave(now));
    } finally {
      this.#services.end();
      await this.#runner.close();
    }
    // A program exits as soon as its shutdown has settled. So the events that say what the shutdown has lost get time
    // of their own, even if the timeout is used up.
    if (this.#services.lossEvents > lossEvents && this.#remainingMs !== undefined)
      this.#remainingMs = Math.max(this.#remainingMs, stepTimeoutMs);
    // More messages and events may have been queued during the waits above.
    if (schedule.queue.isBehind) await this.#finishListeners();
  }

  /** Periodically logs what the drain is waiting for, until the peer has ended. */
  #reportLater(afterMs: number): void {
    const { schedule } = this.#services;
    if (schedule.isEnded) return;
    schedule.after(reportIntervalMs, () => {
      this.#services.reportStall(
        `drain is still waiting after ${afterMs / 1_000} s for ${describeOpenWork(this.#services)}`,
      );
      this.#reportLater(afterMs + reportIntervalMs);
    });
  }

  /**
   * Waits for the work of one step, and then for the application's `DrainTasks`. Such a task may never end. If it used
   * up the timeout, later steps would have no time for their work, and the drain would fail. So the tasks get only half
   * of the remaining time.
   */
  async #finishStep(isDone: () => boolean, hasTasks: () => boolean): Promise<void> {
    await this.#waitUntil(isDone, Number.POSITIVE_INFINITY);
    if (!hasTasks()) return;
    await this.#waitUntil(() => !hasTasks() && isDone(), Number.POSITIVE_INFINITY, Math.floor(this.#remainingMs! / 2));
  }

  /**
   * Waits until callers know of the drain, and the messages that were published before the drain have arrived.
   *
   * @returns how much longer to wait for callers, once the handlers have had their time
   */
  async #sync(): Promise<number> {
    const isKnown = (): boolean => this.#services.server.isWithdrawalKnown;
    const { isDone, limitMs } = this.#runner.call((core, now) => core.syncBeforeLeaving(now));
    // A frozen publisher must not use up the time that handlers need.
    const syncMs = Math.min(limitMs, Math.floor(this.#remainingMs! / 2));
    await this.#waitUntil(() => isKnown() && isDone(), syncMs, syncMs);
    return isKnown() ? 0 : callersTimeoutMs - syncMs;
  }

  /** Makes the core acknowledge direct messages only on these topics. The senders of all others get `gone`. */
  #admitMessages(admits: (topic: string) => boolean): void {
    const services = this.#services;
    if (!services.schedule.isEnded) this.#runner.call((core) => core.admitMessages(services.admission(admits), "gone"));
  }

  /**
   * Waits while a backlog keeps shrinking. A `subscribe` loop may itself be awaiting this drain, and a library's stream
   * may be endless. So a stall is not an error, and may use only half of the remaining time.
   */
  async #finishBacklog(count: () => number): Promise<void> {
    for (let before = Number.POSITIVE_INFINITY; count() > 0 && count() < before;) {
      before = count();
      await this.#waitUntil(
        () => count() < before,
        stallMaxMs,
        Math.min(stallMaxMs, Math.floor(this.#remainingMs! / 2)),
      );
    }
  }

  /**
   * Waits for data that other peers sent before they learned of the drain, as long as the data keeps arriving.
   *
   * @returns whether the wait timed out
   */
  async #finishDownloads(): Promise<boolean> {
    const { server, parts, schedule } = this.#services;
    const runner = this.#runner;
    const isDone = (): boolean => server.isWithdrawalKnown;
    while (!schedule.isEnded && !isDone() && runner.call((core, now) => core.isDownloading(now))) {
      if (this.#remainingMs! <= 0) return true;
      await this.#waitUntil(isDone, callersTimeoutMs, callersTimeoutMs);
    }
    // The remaining parts of a multipart message are still in the sender's send buffer, so its acknowledgement of the
    // drain can overtake them. Wait for them separately.
    const begun = parts.incomplete();
    const isMoving = (): boolean =>
      begun.some(({ origin, isOpen }) => isOpen() && runner.call((core) => core.hasBacklogWith(origin)));
    if (begun.length > 0) await this.#waitUntil(() => !isMoving(), Number.POSITIVE_INFINITY);
    return !schedule.isEnded && isMoving();
  }

  /** Number of unacknowledged messages and replies. As a side effect, it asks fan-out receivers to acknowledge. */
  get #unacked(): number {
    const { publications, unicast, internalCalls, sender, schedule } = this.#services;
    if (schedule.isEnded) return 0;
    const fanout = this.#runner.call((core, now) => core.fanout.drain(now));
    return sender.waiting + publications.size + unicast.unacked + internalCalls.unsent + fanout;
  }

  /**
   * Waits until queued messages and events have reached their listeners. This also works after the core has stopped.
   */
  async #finishListeners(): Promise<void> {
    const { queue, slices } = this.#services.schedule;
    // In virtual time the queue empties within microtasks, while a timed wait would hang if nothing advances the clock.
    if (!slices.hasClock) return queue.flush();
    const isDone = queue.barrier();
    const waitedMs = await this.#runner.settle(isDone, this.#remainingMs ?? Number.POSITIVE_INFINITY);
    if (this.#remainingMs !== undefined) this.#remainingMs -= waitedMs;
  }

  async #flushMessages(): Promise<void> {
    // The count also rises when a buffered batch is sent, so any change counts as progress, not only a decrease.
    const state = (): string => `${this.#unacked} ${this.#services.sender.progress}`;
    const isUploading = (): boolean =>
      this.#remainingMs === undefined && this.#runner.call((core, now) => core.isUploading(now));
    // A follower has nearly always just replied to its leader. If that has frozen, the reply is not worth the whole
    // timeout, because a queue repeats the call.
    const areInternal = (): boolean => this.#unacked === this.#services.unicast.unackedInternalReplies;
    for (let before = ""; this.#unacked > 0 && (state() !== before || (isUploading() && !this.#haveAllLeft));) {
      before = state();
      const maxMs = areInternal() ? stepTimeoutMs : Number.POSITIVE_INFINITY;
      const startedAt = this.#services.schedule.now;
      await this.#waitUntil(() => state() !== before || this.#haveAllLeft, stepTimeoutMs, maxMs);
      // In a test network whose time nobody advances, a wait ends at once, and an upload never does.
      if (this.#services.schedule.now === startedAt && state() === before) return;
    }
  }

  /** Messages that were enqueued while no peer was in reach must not end with this one just as a neighbor connects. */
  async #awaitFetch(): Promise<void> {
    const { schedule, sender } = this.#services;
    const isDone = (): boolean => schedule.isEnded || !sender.stranded.areBeingFetched;
    if (!isDone()) await this.#waitUntil(isDone, 2 * fetchMs);
  }

  /**
   * With a data directory, `publish` resolves even while all other processes are too busy to acknowledge, so that a
   * stalled worker does not make an API server fail. Such messages must not end with this process. So this waits until
   * they are acknowledged, or are in the receive buffers of subscribers that are certain to read them.
   *
   * That is certain only if TCP has acknowledged the bytes (`net/connections/kernel-queues.ts`), the subscriber knows
   * this publisher, its entry in the directory has `readsToEnd`, and no proxy or relay can be between the two. So a
   * drain can reject although the message arrives, unless both processes run on Node.js and Linux.
   */
  async #awaitBusySubscribers(directory: DataDirectory): Promise<void> {
    const { drainHooks, schedule } = this.#services;
    const readsToEnd = (process: PeerProcess): boolean => directory.readsToEnd(processName(process));
    const areSafe = (): boolean =>
      schedule.isEnded || this.#runner.call((core) => core.fanout.depositUnconfirmed(readsToEnd));
    if (areSafe()) return;
    if (this.#remainingMs !== undefined) this.#remainingMs = Math.max(this.#remainingMs, depositMinMs);
    await this.#waitUntil(areSafe, stepTimeoutMs);
    if (areSafe()) return;
    if (drainHooks.phase === "finished") drainHooks.fail(new HearsayError("timeout", strandedMessage));
    else this.#services.warn(strandedMessage);
  }

  /**
   * Whether all other peers have left, so that no acknowledgement can arrive. Dead peers don't count: they may return.
   */
  get #haveAllLeft(): boolean {
    return this.#runner.call((core) => {
      const others = core.peers().filter(({ isSelf }) => !isSelf);
      return core.neighbors().length === 0 && others.length > 0 && others.every(({ status }) => status === "left");
    });
  }

  /** Waits for a condition, and deducts the wait from the caller's timeout. @returns whether it timed out */
  async #waitUntil(isDone: () => boolean, defaultMs: number, maxMs = Number.POSITIVE_INFINITY): Promise<boolean> {
    const limitMs = Math.min(this.#remainingMs ?? defaultMs, maxMs);
    const waitedMs = await this.#runner.settle(() => this.#services.schedule.isEnded || isDone(), limitMs);
    if (this.#remainingMs !== undefined) this.#remainingMs -= waitedMs;
    return waitedMs >= limitMs;
  }
}
