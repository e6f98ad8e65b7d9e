/**
 * Keeps requests in the caller's zone, unless other zones answer much sooner.
 *
 * Some answers take long wherever they run, and would dominate an average. So a responder counts as slow only after a
 * run of slow answers, and one prompt answer ends that.
 */
import type { ResponderLoad } from "./responder-load.ts";

/** The parts of a `Provider` that the preference uses. */
interface Responder {
  readonly peer: { readonly zone?: string | undefined };
  readonly load: ResponderLoad;
}

/** A responder is slow if this many answers in a row took twice as long as those of other zones, plus the margin. */
const slowAnswers = 4;
const slowMarginMs = 20;
/** How many answers from other zones are remembered. */
const remoteAnswers = 8;
/**
 * A responder is measured only by the requests that it gets, so one request in this many is a trial:
 * - `unmeasured`: it ignores zones, until another zone has answered.
 * - `measured`: the same from then on. This is what a healthy service sends to other zones.
 * - `slow`: it may go to a slow responder of this zone, which could not recover while the others take all requests.
 */
const trialEvery = { unmeasured: 25, measured: 200, slow: 25 } as const;

/** The preference of one caller for its zone, on one topic. */
export class ZonePreference {
  readonly #zone: string;
  /** The latencies of the last answers: of each responder in this zone, and of all others together. */
  readonly #local = new WeakMap<Responder, number[]>();
  readonly #remote: number[] = [];
  /** What other zones usually need at most. Undefined until one has answered. */
  #remoteMs: number | undefined;
  #requests = 0;
  #requestsAtRemoteAnswer = 0;

  constructor(zone: string) {
    this.#zone = zone;
  }

  onAnswered(responder: Responder, latencyMs: number): void {
    if (responder.peer.zone === this.#zone) {
      if (!this.#local.has(responder)) this.#local.set(responder, []);
      remember(this.#local.get(responder)!, latencyMs, slowAnswers);
      return;
    }
    remember(this.#remote, latencyMs, remoteAnswers);
    // The slowest answer may be an outlier, such as the first one on a new connection.
    const sorted = this.#remote.toSorted((one, other) => other - one);
    this.#remoteMs = sorted[1] ?? sorted[0];
    this.#requestsAtRemoteAnswer = this.#requests;
  }

  /** Narrows the responders down to those of this zone that are not busy, stuck or slow. Without any, all remain. */
  narrow<One extends Responder>(clockMs: number, all: readonly One[]): readonly One[] {
    const remoteMs = this.#remoteMs;
    const unmeasured = ++this.#requests - this.#requestsAtRemoteAnswer;
    const isDue = unmeasured % trialEvery[remoteMs === undefined ? "unmeasured" : "measured"] === 0;
    // No zone could beat answers that come within the margin, so a quick service needs no trial.
    if (isDue && all.some((one) => this.#isSlowerThan(0, one))) return all;
    const free = all.filter(
      ({ peer, load }) => peer.zone === this.#zone && !load.isInDoubt && !load.isSaturated(clockMs),
    );
    const prompt = remoteMs === undefined ? free : free.filter((one) => !this.#isSlowerThan(remoteMs, one));
    if (prompt.length === 0) return all;
    return this.#requests % trialEvery.slow === 0 ? free : prompt;
  }

  #isSlowerThan(otherMs: number, responder: Responder): boolean {
    const latencies = this.#local.get(responder);
    return latencies?.length === slowAnswers && latencies.every((ms) => ms > 2 * otherMs + slowMarginMs);
  }
}

function remember(latencies: number[], latencyMs: number, countMax: number): void {
  if (latencies.push(latencyMs) > countMax) latencies.shift();
}
