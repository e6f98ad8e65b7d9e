/**
 * Copies are optional, so they may use only capacity that is spare. On a nearly full uplink, they would delay more
 * messages than the loss that they are meant to hide. As in LEDBAT (RFC 6817), delay is the sign of a full uplink.
 *
 * Finding the limit by sending ever more copies would already do that harm. So the budget is nothing until a *trial*
 * has shown far more room than copies need. It first looks for a queue behind the application's own frames. If there is
 * none, a burst of padding doubles for as long as it causes no delay. From then on, each delay ends the copies until the
 * next trial.
 *
 * A late ack on one connection can't tell a queue from a lost packet. But all connections share the uplink's queue,
 * whereas each loses its own packets. So a *sample* sends probes on several connections, and one prompt ack is enough.
 * A machine that is short of CPU time delays all acks too, and so sends no copies either.
 *
 * Under heavy loss, all probes of a sample are often held up. A pause would then withhold the copies where they help
 * most. So a sample shows a queue only if most of its acks come late, but before TCP could have repeated a packet.
 * Otherwise it is *silent*, and is repeated. A very long queue is silent too, so only two repeats follow in a row.
 */

import type { ComponentContext } from "../component.ts";
import type { PooledConnection } from "../links/connection.ts";
import type { ConnectionPool } from "../links/connection-pool.ts";
import { isSameHost } from "../model/address.ts";
import type { Contact } from "../model/identity.ts";
import { lateMinMs } from "../session/loss-detector.ts";
import { backoffMs } from "../timing/backoff.ts";
import { TokenBucket } from "../timing/rate-limits.ts";
import { longAgo, type Timer } from "../timing/timers.ts";

/** How a sample is taken. */
interface Step {
  /** The packets of padding that go ahead of its probes. */
  readonly packets: number;
  /** Its probes leave in this many waves, until one is answered. So a little loss costs few probes. */
  readonly waves: number;
  /** The delay beyond the shortest round trip at which the uplink counts as full. */
  readonly targetMs: number;
}

/** The sample that accompanies copies. */
const check: Step = { packets: 0, waves: 3, targetMs: 50 };
/** The first step of a trial. It is all that a nearly full uplink gets, so it is strict, and sends only three probes. */
const glance: Step = { packets: 0, waves: 1, targetMs: 20 };
/** The last burst takes an uplink of 160 kB/s to be prompt. */
const trial: readonly Step[] = [glance, ...[1, 2, 4, 8].map((packets) => ({ ...check, packets }))];
const packetBytes = 1_024;
const probesPerWave = 3;
const waveGapMs = 15;

/** A check follows this many bytes of copies: as many as a trial has shown to pass at once. */
const provenBytes = 8 * packetBytes;
/** Copies go on while samples are silent, but only up to this many bytes since the last prompt one. */
const unprovenMaxBytes = 2 * provenBytes;
/** Limits the CPU time for copies too. In a denser stream, each packet reveals the loss of the one before. */
const bytesPerSecondMax = 65_536;
/** How long a prompt sample counts. The next one is due after half of this time. */
const validMs = 30_000;
/** This many silent samples in a row count as a queue. */
const silencesMax = 3;
/** The pause after a queue starts short, because a brief burst can cause one. It grows with each failed trial. */
const pauseMinMs = 500;
const pauseMaxMs = 64_000;
/** Until this long after a publish, a trial waits for the next one: see {@link CopyBudget.onPublished}. */
const publishWaitMs = 2_000;
/** Padding leaves the uplink to a publish for this long, so that the repeats of lost packets don't queue behind it. */
const repairMs = 100;

/** What the budget needs from the other components. */
export interface BudgetSources {
  readonly self: Contact;
  readonly links: Pick<ConnectionPool, "sendOnConnection">;
  /** The connections that answer probes. Those that were heard last come first, because they are least likely stalled. */
  partners(): readonly PooledConnection[];
  /** Called when a trial has succeeded. */
  onRoom(now: number): void;
}

type Io = Pick<ComponentContext<never>, "delays" | "timers">;

/** A sample that has no result yet. */
interface Sample {
  /** In the order of their probes. */
  readonly connections: readonly PooledConnection[];
  readonly promptUntil: number;
  /** A later ack may have waited for TCP's timeout. */
  readonly endsAt: number;
  /** The unproven bytes that went ahead of it. */
  readonly aheadBytes: number;
  wavesSent: number;
  lateAcks: number;
}

/**
 * Decides whether a peer's uplink has room for copies, and limits their rate.
 *
 * Invariants:
 * - Without calls of {@link hasRoom}, nothing is sent, and no timer runs.
 * - An uplink that stays full soon gets at most one trial per minute.
 *
 * Specification: docs/internals/protocol/sessions.md#copies
 */
export class CopyBudget {
  readonly #sources: BudgetSources;
  readonly #io: Io;
  /** Runs from when a sample is planned until it has a result. */
  readonly #timer: Timer;
  readonly #rate = new TokenBucket(bytesPerSecondMax, unprovenMaxBytes);
  #sample: Sample | undefined;
  /** The number of the last sample. */
  #nonce = 0;
  /** The step of the planned or running sample. */
  #step = glance;
  #roomUntil = longAgo;
  /** The bytes of the copies since the last prompt sample. */
  #unprovenBytes = 0;
  /** The silent samples since the last prompt one. */
  #silences = 0;
  /** How often the pause has doubled since the last successful trial. */
  #doublings = 0;
  #pausedUntil = longAgo;
  #publishedAt = longAgo;

  constructor(sources: BudgetSources, io: Io) {
    this.#sources = sources;
    this.#io = io;
    this.#timer = io.timers.add("sample-uplink", (now) => this.#timeout(now));
  }

  /** Whether the last trial has failed. */
  get isUplinkFull(): boolean {
    return this.#doublings > 0;
  }

  /** Whether copies may be sent. The caller wants to send some, so this plans a sample or a trial if one is due. */
  hasRoom(now: number): boolean {
    const hasRoom = now < this.#roomUntil;
    if (this.#timer.isOn || now < this.#pausedUntil) return hasRoom;
    if (!hasRoom) this.#planTrial(now);
    else if (this.#unprovenBytes >= provenBytes || this.#roomUntil - now < validMs / 2) this.#plan(now, check);
    return hasRoom;
  }

  /** Takes a permit to send this many bytes. */
  take(now: number, bytes: number): boolean {
    if (!this.hasRoom(now) || this.#unprovenBytes + bytes > unprovenMaxBytes) return false;
    if (!this.#rate.take(now, bytes)) return false;
    this.#unprovenBytes += bytes;
    return true;
  }

  /**
   * This peer has sent a batch of its own. A trial that waits begins right behind it, where it finds the longest queue,
   * and is least likely to delay the next batch.
   */
  onPublished(now: number): void {
    this.#publishedAt = now;
    if (this.#timer.isOn && this.#step === glance && this.#sample === undefined) this.#timer.setBy(now);
  }

  onAck(now: number, nonce: number): void {
    const sample = this.#sample;
    if (nonce !== this.#nonce || sample === undefined) return;
    if (now <= sample.promptUntil) this.#onPrompt(now, sample);
    else if (++sample.lateAcks > (probesPerWave * sample.wavesSent) / 2) this.#onQueue(now);
  }

  #onPrompt(now: number, { aheadBytes }: Sample): void {
    this.#unprovenBytes -= aheadBytes;
    this.#endSample();
    this.#silences = 0;
    const next = this.#step === check ? undefined : trial[trial.indexOf(this.#step) + 1];
    if (next !== undefined) {
      this.#plan(this.#step === glance ? Math.max(now, this.#publishedAt + repairMs) : now, next);
      return;
    }
    this.#roomUntil = now + validMs;
    this.#doublings = 0;
    if (this.#step !== check) this.#sources.onRoom(now);
  }

  #onQueue(now: number): void {
    this.#endSample();
    this.#roomUntil = longAgo;
    // A trial that gets as far as padding has delayed the application's frames, so the next one waits longer.
    if (this.#step !== check) this.#doublings += this.#step === glance ? 2 : 4;
    this.#pausedUntil = now + backoffMs(this.#doublings, pauseMinMs, pauseMaxMs);
  }

  #onSilence(now: number): void {
    if (++this.#silences >= silencesMax) {
      this.#onQueue(now);
      return;
    }
    this.#endSample();
    if (this.#step === glance) this.#planTrial(now);
    // A queue that copies have caused may be gone by now, and another check would find room. Padding brings it back.
    else this.#plan(now, this.#step === check ? trial[1]! : this.#step);
  }

  #endSample(): void {
    this.#sample = undefined;
    this.#timer.clear();
  }

  #planTrial(now: number): void {
    this.#plan(Math.max(now, this.#publishedAt + publishWaitMs), glance);
  }

  #plan(at: number, step: Step): void {
    this.#step = step;
    this.#timer.set(at);
  }

  #timeout(now: number): void {
    const sample = this.#sample;
    if (sample === undefined) this.#start(now);
    else if (sample.wavesSent < this.#step.waves) this.#sendWave(now, sample);
    else this.#onSilence(now);
  }

  #start(now: number): void {
    const { packets, targetMs } = this.#step;
    const partners = this.#sources.partners();
    // Frames to the same host don't pass the uplink, so their acks would always be prompt.
    const remote = partners.filter(({ hello }) => !isSameHost(hello.self.address, this.#sources.self.address));
    const candidates = remote.length > 0 ? remote : partners;
    // The shortest round trip counts for all. A longer one may have been measured under load, and would hide a queue.
    const rttOf = ({ hello }: PooledConnection) => this.#io.delays.minRttMs(hello.self.id) ?? Number.POSITIVE_INFINITY;
    const shortestMs = Math.min(...candidates.map(rttOf));
    // A copy needs a third peer to go through.
    if (partners.length < 2 || !Number.isFinite(shortestMs)) {
      this.#pausedUntil = now + pauseMinMs;
      return;
    }
    const farness = (one: PooledConnection) => Number(rttOf(one) > shortestMs + targetMs / 2);
    const connections = candidates.toSorted((one, other) => farness(one) - farness(other));
    const backAt = now + Math.ceil(shortestMs);
    this.#nonce++;
    this.#sample = {
      connections,
      promptUntil: backAt + targetMs,
      endsAt: backAt + lateMinMs,
      aheadBytes: this.#unprovenBytes,
      wavesSent: 0,
      lateAcks: 0,
    };
    // TCP sends few packets at a time on a lossy connection, so the burst is spread. The first probes take other ones.
    for (let packet = 1; packet <= packets; packet++)
      this.#sources.links.sendOnConnection(connections.at(-packet % connections.length)!, {
        type: "padding",
        bytes: packetBytes,
      });
    // The frames of one input are written together, by connection. A probe among them could leave before most others.
    this.#timer.set(now + 1);
  }

  #sendWave(now: number, sample: Sample): void {
    const { connections, endsAt } = sample;
    const first = probesPerWave * sample.wavesSent++;
    // With few connections, some get several probes. The later one makes TCP repeat the earlier one if that was lost.
    for (let place = first; place < first + probesPerWave; place++) {
      const connection = connections[place % connections.length]!;
      this.#sources.links.sendOnConnection(connection, { type: "uplink-probe", nonce: this.#nonce });
    }
    this.#timer.set(sample.wavesSent < this.#step.waves ? now + waveGapMs : endsAt);
  }
}
