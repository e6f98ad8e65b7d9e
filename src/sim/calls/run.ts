/** Runs a plan of requests and jobs through the public API, in a test network. The plan determines the whole run. */
import type { Question } from "../../api/calls/question.js";
import { AnswerError, type HearsayError } from "../../api/errors.js";
import type { Peer } from "../../api/peer.js";
import { createTestNetwork, type TestNetwork } from "../test-network.js";
import type { TraceLine, TraceWriter } from "../trace/trace-lines.js";
import { App } from "./app.js";
import { type CallRecord, type CallViolation, type HandlerRun, judgeCall, resultOf } from "./judge.js";
import type { CallPlan, PlannedCall, PlannedFault } from "./plan.js";

/** The result of a run. */
export interface CallReport {
  readonly violations: readonly CallViolation[];
  /** A hash of all inputs of all cores. Equal hashes mean equal runs. */
  readonly hash: string;
  /** Virtual milliseconds. */
  readonly lastedMs: number;
  /** Number of calls by `resolved`, or by the code of their error. */
  readonly outcomes: Readonly<Record<string, number>>;
}

const topic = "calls";
/** The applications' timers are this exact. Shorter ticks cost real time, and find nothing new. */
const tickMs = 10;
/** A supervisor starts a successor after this time. */
const restartMs = 300;
/** More than all jobs of a plan need one after the other. */
const limitMs = 300_000;
/** Time without calls and faults before the final checks, as in a scenario. */
const calmMs = 20_000;
/** Far longer than the round trips that find a free slot. */
const lastJobMs = 2_000;

/** Runs a plan to its end. `trace` is called for each event. */
export async function runCalls(plan: CallPlan, trace?: TraceWriter): Promise<CallReport> {
  const { randomSeed, places, latencyMaxMs } = plan;
  const latencyMs = [1, latencyMaxMs] as const;
  const network = await createTestNetwork({ randomSeed, peers: places.length, seeds: 1, latencyMs });
  try {
    return await new CallRun(plan, network, trace).toEnd();
  } finally {
    await network.close();
  }
}

class CallRun {
  readonly #plan: CallPlan;
  readonly #network: TestNetwork;
  readonly #trace: TraceWriter | undefined;
  readonly #apps: App[] = [];
  /** The newest process of each place. */
  readonly #places: App[];
  /** When the places whose processes have ended get new ones. */
  readonly #restarts = new Map<number, number>();
  readonly #calls: CallRecord[] = [];
  readonly #violations: CallViolation[] = [];
  readonly #startedAt: number;

  constructor(plan: CallPlan, network: TestNetwork, trace: TraceWriter | undefined) {
    this.#plan = plan;
    this.#network = network;
    this.#trace = trace;
    this.#startedAt = network.now;
    this.#places = network.peers.map((peer, place) => this.#start(peer, place));
  }

  get #at(): number {
    return this.#network.now - this.#startedAt;
  }

  async toEnd(): Promise<CallReport> {
    await this.#play(this.#plan.calls, this.#plan.faults);
    await this.#network.advance(calmMs);
    if (this.#calls.every(({ outcome }) => outcome !== undefined)) await this.#checkCalm();
    const outcomes: Record<string, number> = {};
    for (const { outcome } of this.#calls) if (outcome) outcomes[outcome.code] = (outcomes[outcome.code] ?? 0) + 1;
    const ofCalls = this.#calls.flatMap((call) => judgeCall(call, this.#apps, this.#startedAt) ?? []);
    const hash = this.#network.traceHash.toString(16).padStart(8, "0");
    return { violations: [...ofCalls, ...this.#violations], hash, lastedMs: this.#at, outcomes };
  }

  /** Runs until all calls and handlers have ended, and each place has a process. */
  async #play(plannedCalls: readonly PlannedCall[], plannedFaults: readonly PlannedFault[]): Promise<void> {
    const [calls, faults] = [new Set(plannedCalls), new Set(plannedFaults)];
    const isOver = (): boolean =>
      calls.size + faults.size === 0 &&
      this.#places.every(({ end }) => end === undefined) &&
      this.#apps.every(({ isIdle }) => isIdle) &&
      this.#calls.every(({ outcome }) => outcome !== undefined);
    for (const endAt = this.#at + limitMs; !isOver() && this.#at < endAt; ) {
      for (const app of this.#apps) app.tick();
      this.#restart();
      // A frozen or ended process makes no call and begins no drain, so these wait.
      const isDue = (atMs: number, { isFrozen, end }: App): boolean => atMs <= this.#at && !isFrozen && !end;
      for (const call of calls) if (isDue(call.atMs, this.#places[call.by]!) && calls.delete(call)) this.#call(call);
      for (const fault of faults) {
        if (isDue(fault.atMs, this.#places[fault.place]!) && faults.delete(fault)) this.#disturb(fault);
      }
      await this.#network.advance(tickMs);
    }
  }

  #start(peer: Peer, place: number): App {
    const app = new App(this.#network, peer);
    const concurrency = this.#plan.places[place]!;
    const started = this.#write(app, "started", { id: peer.id, address: peer.address, concurrency });
    this.#apps.push(app);
    if (concurrency > 0) {
      peer.answer(topic, (question) => this.#handle(app, question));
      peer.work(topic, (job) => this.#handle(app, job), { concurrency });
    }
    peer.on("dead", ({ peer: { id, address } }) => {
      const line = this.#write(app, "dead", { subject: id, address });
      const subject = this.#apps.find((other) => other.peer.id === id)!;
      if (subject.end !== undefined || subject.pausedUntil > 0) return;
      const message = `peer ${app.number} has declared the healthy peer ${subject.number} dead`;
      this.#violations.push({ promise: "alive means alive", message, lines: [started, line] });
    });
    return app;
  }

  #restart(): void {
    for (const [place, { end }] of this.#places.entries()) {
      if (end === undefined) continue;
      if (!this.#restarts.has(place)) this.#restarts.set(place, this.#at + restartMs);
      if (this.#at < this.#restarts.get(place)!) continue;
      this.#restarts.delete(place);
      this.#places[place] = this.#start(this.#network.addPeer(), place);
    }
  }

  #disturb({ do: name, place, forMs }: PlannedFault): void {
    const app = this.#places[place]!;
    this.#write(app, name, name === "freeze" ? { forMs } : {});
    if (name === "crash") app.crash("crash");
    else if (name === "freeze") app.pausedUntil = this.#network.now + forMs;
    else {
      app.end = "leave";
      // Its own jobs may outlast the time limit. Their errors are judged.
      app.peer.drain().catch(({ message }: Error) => this.#write(app, "drain-failed", { message }));
    }
  }

  #call(plan: PlannedCall): void {
    const caller = this.#places[plan.by]!;
    const id = this.#calls.length;
    const { atMs: _atMs, by: _by, kind, ...script } = plan;
    const call: CallRecord = { id, plan, caller, called: this.#write(caller, kind, { call: id, ...script }), runs: [] };
    this.#calls.push(call);
    const settle = (code: string, text: string): void => {
      const isUndisturbed = this.#apps.every(({ end, pausedUntil }) => end === undefined && pausedUntil === 0);
      call.outcome = { line: this.#write(caller, "settled", { call: id, code, text }), code, text, isUndisturbed };
    };
    const { peer } = caller;
    const { attempts } = plan;
    (kind === "job" ? peer.dispatch(topic, `${id}`, { attempts }) : peer.request(topic, `${id}`)).then(
      (answer) => settle("resolved", answer.text()),
      ({ code, message }: HearsayError) => settle(code, message),
    );
  }

  async #handle(app: App, question: Question): Promise<string> {
    const { id, plan, runs } = this.#calls[Number(question.text())]!;
    const run: HandlerRun = { app, began: this.#write(app, "began", { call: id }) };
    const index = runs.push(run) - 1;
    await (plan.handler === "compute" ? app.compute(plan.takesMs) : app.sleep(plan.takesMs));
    if (plan.handler === "crash") {
      this.#write(app, "crash", { call: id });
      app.crash(plan.kind === "job" ? "poison" : "crash");
      return new Promise(() => {});
    }
    const throws = index < plan.throws;
    run.ended = this.#write(app, throws || plan.isRefused ? "threw" : "returned", { call: id });
    if (throws) throw new Error("not yet");
    if (plan.isRefused) throw new AnswerError("refused");
    return resultOf(id, index);
  }

  /** All peers know who lives, nothing runs or waits, and no worker has lost a slot. */
  async #checkCalm(): Promise<void> {
    const calm = this.#write(undefined, "calm", {});
    const report = (app: App, message: string): void => {
      const lines = [calm, this.#write(app, "state", { message })] as const;
      this.#violations.push({ promise: "calm again", message: `peer ${app.number} ${message}`, lines });
    };
    const namesOf = (peers: readonly { address: string }[]): string => `${peers.map(({ address }) => address).sort()}`;
    const living = namesOf(this.#places.map(({ peer }) => peer));
    for (const app of this.#places) {
      const known = namesOf(app.peer.peers({ where: { status: "alive" } }));
      if (known !== living) report(app, `takes ${known} for alive, not ${living}`);
      const isBusy = app.peer.ownTopics().some(({ running, waitingJobs }) => running + waitingJobs > 0);
      if (isBusy) report(app, "still has calls that run or wait");
    }
    const slots = this.#plan.places.reduce((sum, concurrency) => sum + concurrency);
    const script = { takesMs: lastJobMs, attempts: 1, throws: 0, isRefused: false };
    const job = { atMs: 0, by: 0, kind: "job", handler: "wait", ...script } as const;
    await this.#play(
      Array.from({ length: slots }, () => ({ ...job })),
      [],
    );
    const isInTime = ({ outcome }: CallRecord): boolean =>
      outcome?.code === "resolved" && outcome.line.at - calm.at < 2 * lastJobMs;
    if (!this.#calls.slice(-slots).every(isInTime)) report(this.#places[0]!, `can't use all ${slots} slots at once`);
  }

  #write(app: App | undefined, event: string, fields: object): TraceLine {
    const line = { at: this.#at, peer: app?.number ?? 0, event, ...fields };
    this.#trace?.(line);
    return line;
  }
}
