/** Sends each call to the owner of its shard, and again for as long as it has certainly not started. */
import { abortError, closedError, HearsayError } from "../../peer/api/errors.ts";
import { timeLimit } from "../../peer/api/options/limits.ts";
import { checkNames, choice } from "../../peer/api/options/option-names.ts";
import type { Answer } from "../../peer/api/outbound/unicast.ts";
import type { DrainTask } from "../../peer/api/scheduling/drain-hooks.ts";
import { onAbort } from "../../peer/api/scheduling/waiting.ts";
import type { PeerState } from "../../protocol/core/model/record.ts";
import { backoffMs } from "../../protocol/core/timing/backoff.ts";
import { shardOfKey } from "./assignment.ts";
import { checkKey, processOf, publicName, readFailure, refusedHeader, writeCall } from "./protocol.ts";
import type { Member, Roster } from "./roster.ts";
import type { Runtime } from "./runtime.ts";
import type { ShardRequestOptions } from "./types.ts";

const defaultTimeoutMs = 30_000;
/** A refused call is resent when the view changes. The host's view may be the outdated one, so also after a pause. */
const pauseMinMs = 20;
const pauseMaxMs = 500;
/** Limit for the calls that have been refused or found no host. Further ones reject with `busy`. */
const waitingMax = 100_000;
const optionNames = { timeoutMs: true, signal: true, headers: true, retry: true } as const;

const notResponding = "its host is not responding";

/** The signal of one attempt. */
interface Watch {
  readonly signal: AbortSignal;
  stop(): void;
}

const isSelf = (peer: PeerState): boolean => peer.isSelf;

/** The calling side of one set of shards. */
export class Caller {
  readonly #runtime: Runtime;
  readonly #roster: Roster;
  readonly #name: string;
  readonly #topic: string;
  readonly #isOpenHere: (shard: number) => boolean;
  /** The calls that are past their first attempt. A drain would not notice them between two requests. */
  readonly #waiting = new Set<DrainTask>();

  constructor(runtime: Runtime, roster: Roster, name: string, isOpenHere: (shard: number) => boolean) {
    this.#runtime = runtime;
    this.#roster = roster;
    this.#name = name;
    this.#topic = publicName(name);
    this.#isOpenHere = isOpenHere;
    runtime.peer.onDrain({ tasks: () => this.#waiting });
    runtime.onEnd(() => roster.invalidate());
  }

  /** Implements `Shards.request`. */
  async request(key: string, payload: Uint8Array | string, options: ShardRequestOptions): Promise<Answer> {
    checkKey(key);
    checkNames(options, optionNames);
    const { headers, signal } = options;
    const retry = choice("retry", options.retry ?? false, [true, false]);
    const limitMs = timeLimit(options.timeoutMs ?? defaultTimeoutMs);
    const call = writeCall(key, payload);
    const { peer } = this.#runtime;
    if (this.#runtime.isEnded) throw closedError();
    const deadline = peer.now() + limitMs;
    let task: DrainTask | undefined;
    let refusal: string | undefined;
    // If the call itself blocks its host, it would otherwise block each host in turn, and never be answered.
    let mayLeaveHost = retry;
    try {
      for (let pauses = 0, timeoutMs = limitMs; ; pauses++) {
        const view = this.#roster.view;
        const shard = shardOfKey(key, view.count);
        const owner = view.owners[shard];
        // The last host still serves its own calls while it drains.
        const where = owner?.where ?? (this.#isOpenHere(shard) ? isSelf : undefined);
        // A call that has been sent may have started, so it could not follow its shard to the next host.
        const isHeld = view.hasFailover && owner?.peer.status === "suspect";
        if (isHeld) refusal = notResponding;
        else if (where !== undefined) {
          const watch: Watch | undefined = mayLeaveHost && owner?.isFenced ? this.#watch(owner, signal) : undefined;
          try {
            const attempt = { key, where, timeoutMs, signal: watch?.signal ?? signal, headers };
            const answer = await peer.request(this.#topic, call, attempt);
            refusal = answer.headers[refusedHeader];
            if (refusal === undefined) return answer;
          } catch (thrown) {
            const hasLeftHost: boolean = watch?.signal.aborted === true && !signal?.aborted;
            mayLeaveHost &&= !hasLeftHost;
            const error = hasLeftHost ? new HearsayError("gone", notResponding) : readFailure(thrown as HearsayError);
            const { code } = error;
            if (code === "timeout" && refusal !== undefined) throw this.#timedOut(shard, limitMs, refusal);
            if (code !== "no-responder" && !(retry && code === "gone")) throw error;
            refusal = code === "gone" ? error.message : "its host has gone";
          } finally {
            watch?.stop();
          }
        } else if (peer.isDraining && view.hosts.every((host) => host.peer.isSelf) && this.#roster.isKnown)
          throw this.#noHost();
        task ??= this.#addWaiting();
        if (this.#runtime.isEnded) throw closedError();
        // Held calls wait only for the view, so that they keep their order if the host resumes.
        const pauseMs = Math.min(isHeld ? Infinity : backoffMs(pauses, pauseMinMs, pauseMaxMs), deadline - peer.now());
        if (this.#roster.view === view) await this.#pause(pauseMs, signal);
        if (signal?.aborted) throw abortError(signal);
        if (this.#runtime.isEnded) throw closedError();
        timeoutMs = deadline - peer.now();
        if (timeoutMs <= 0) throw refusal === undefined ? this.#noHost() : this.#timedOut(shard, limitMs, refusal);
      }
    } finally {
      if (task !== undefined) this.#waiting.delete(task);
    }
  }

  /** The signal fires with that of the call, and when the host has lost its shards in a stall. */
  #watch({ peer }: Member, signal: AbortSignal | undefined): Watch {
    const controller = new AbortController();
    const stopSignal = onAbort(signal, () => controller.abort(signal!.reason));
    const stopRoster = this.#roster.onChange(() => {
      if (!this.#runtime.isEnded && this.#roster.view.stalled.has(processOf(peer))) controller.abort();
    });
    const stop = (): void => {
      stopSignal();
      stopRoster();
    };
    return { signal: controller.signal, stop };
  }

  #addWaiting(): DrainTask {
    const shards = `the shards ${JSON.stringify(this.#name)}`;
    if (this.#waiting.size >= waitingMax)
      throw new HearsayError("busy", `${waitingMax} calls already wait for ${shards}`);
    const task = { name: `a call to ${shards}` };
    this.#waiting.add(task);
    return task;
  }

  /** Ends early if the view changes or the signal fires. */
  #pause(delayMs: number, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        for (const stop of stops) stop();
        resolve();
      };
      const stops = [this.#runtime.after(delayMs, end), this.#roster.onChange(end)];
      if (signal?.aborted) end();
      else if (signal !== undefined) stops.push(onAbort(signal, end));
    });
  }

  #noHost(): HearsayError {
    return new HearsayError("no-responder", `no living peer hosts the shards ${JSON.stringify(this.#name)}`);
  }

  #timedOut(shard: number, limitMs: number, refusal: string): HearsayError {
    const what = `shard ${shard} of ${JSON.stringify(this.#name)} has not answered within ${limitMs} ms`;
    return new HearsayError("timeout", `${what}. The call had to wait, because ${refusal}`);
  }
}
