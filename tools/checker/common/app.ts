/** The application that each process of the checker runs, on both back ends. It uses only the public API. */

import type { ReceivedMessage } from "../../../src/peer/api/messages/received-message.ts";
import type { Peer } from "../../../src/peer/api/peer.ts";
import type { Subscription } from "../../../src/peer/api/subscribe/subscription.ts";
import { BoundedLoop } from "./bounded-loop.ts";
import { Client } from "./client.ts";
import { startHandoffs } from "./handoffs.ts";
import { type Command, type Host, labelOf, nameOf, rejectionOf } from "./host.ts";
import type { ProcessName, Reader, Snapshot } from "./lines.ts";
import { encode, type Label, type Labelled } from "./payloads.ts";
import type { Slot } from "./plan.ts";
import { watchAddresses } from "./shared-addresses.ts";

/** Receives messages, requests and jobs through every API, and follows the script that each payload carries. */
export class App {
  readonly #peer: Peer;
  readonly #host: Host;
  readonly #concurrency: number;
  readonly #client: Client;
  readonly #subscription: Subscription | undefined;
  readonly #subscriber: Promise<void> | undefined;
  readonly #loop: BoundedLoop | undefined;
  readonly #presence = new Map<string, string>();
  #stopWorker: (() => void) | undefined;
  #runs = 0;
  #reloads = 0;
  #readCount = 0;
  #arrivedCount = 0;

  /** The peer must have joined its network. */
  constructor(peer: Peer, host: Host, { concurrency, loop, topic, isBystander, handoff }: Slot) {
    this.#peer = peer;
    this.#host = host;
    this.#concurrency = concurrency;
    this.#client = new Client(peer, host, () => this.#reload());
    for (const event of ["join", "alive", "dead", "leave"] as const) {
      peer.on(event, (change) => host.record({ event, subject: nameOf(change.peer) }));
    }
    peer.on("gap", ({ origin: id, epoch, first, last, count }) => {
      host.record({ event: "gap", subject: nameOf({ id, epoch }), first, last, count });
    });
    watchAddresses(peer, host);
    if (handoff !== undefined) startHandoffs(peer, host, handoff);
    void this.#watchPresence();
    if (isBystander) host.record({ event: "ready" });
    else {
      const pattern = patternOf(topic);
      this.#subscription = peer.subscribe(pattern, { bufferMaxBytes: Number.POSITIVE_INFINITY });
      this.#subscriber = this.#read(this.#subscription);
      this.#loop =
        loop && new BoundedLoop(peer, host, patternOf(topic ?? loop.kind), loop, (label) => this.#begin("loop", label));
      this.#listen(pattern);
    }
    if (concurrency > 0) peer.answer("question", (question) => this.#answer(question));
    this.#startWorker();
    // This comes last: the checks expect the listener to get every message after this line, and a real process takes
    // time to get here.
    const self = peer.peers().find(({ isSelf }) => isSelf)!;
    host.record({ event: "started", name: nameOf(self), address: self.address });
  }

  execute(command: Command): void {
    if (command.do === "calls") void this.#client.run(command.stages);
    else if (command.do === "report") this.#host.record({ event: "state", ...this.#snapshot() });
    else void this.#shutDown(command.do);
  }

  async #shutDown(how: "drain" | "close"): Promise<void> {
    this.#client.isStopped = true;
    const outcome = await this.#peer[how]().then(() => ({ code: "resolved" }), rejectionOf);
    this.#host.record({ event: "closed", ...outcome });
    await this.#subscriber;
    await this.#loop?.finished;
    this.#host.exit();
  }

  #listen(pattern: string): void {
    const handle = (message: ReceivedMessage): unknown => {
      const label = labelOf(this.#host, message);
      if (label.waitMs) return this.#handle("listener", message, label);
      // The scheduler treats synchronous handlers differently, so this one must not always return a promise.
      const run = this.#begin("listener", label);
      this.#host.compute(label.computeMs ?? 0);
      return void this.#finish(run, label, 1);
    };
    // The script's errors are expected, and are in the history already.
    const listening = this.#peer.listen(pattern, handle, { onError() {} });
    listening.ready().then(
      () => this.#host.record({ event: "ready" }),
      (error) => this.#client.isStopped || this.#host.record({ event: "failure", text: `ready() failed: ${error}` }),
    );
  }

  async #read(subscription: Subscription): Promise<void> {
    for await (const message of subscription) {
      this.#readCount++;
      const label = labelOf(this.#host, message);
      this.#begin("subscriber", label);
      if (label.waitMs) await this.#host.sleep(1);
    }
  }

  async #watchPresence(): Promise<void> {
    const room = this.#peer.presence("room");
    for (const entry of room.list()) this.#presence.set(`${entry.peer.id} ${entry.key}`, labelOf(this.#host, entry).id);
    for await (const { key, value, before } of room.changes()) {
      if (before !== undefined) this.#presence.delete(`${before.peer.id} ${key}`);
      if (value === undefined) continue;
      const label = labelOf(this.#host, value);
      this.#presence.set(`${value.peer.id} ${key}`, label.id);
      this.#begin("changes", label);
    }
  }

  async #reload(): Promise<void> {
    this.#startWorker();
    const stop = this.#peer.listen(`temporary/${++this.#reloads}`, () => {});
    await stop.ready().finally(stop);
  }

  #startWorker(): void {
    const concurrency = this.#concurrency;
    if (concurrency === 0) return;
    this.#stopWorker?.();
    this.#stopWorker = this.#peer.work(
      "job",
      (job) => this.#handle("worker", job, labelOf(this.#host, job), job.attempt),
      { concurrency },
    );
  }

  #answer(question: ReceivedMessage): Promise<Labelled> | AsyncIterable<Labelled> {
    const label = labelOf(this.#host, question);
    return label.isStream ? this.#stream(label) : this.#handle("responder", question, label);
  }

  async *#stream(label: Label): AsyncGenerator<Labelled> {
    const run = this.#begin("responder", label);
    let isCancelled = true;
    try {
      this.#host.compute(label.computeMs ?? 0);
      if (label.waitMs) await this.#host.sleep(label.waitMs);
      for (let piece = 0; piece !== label.pieces; piece++) yield encode({ id: run, piece }, label.resultBytes);
      isCancelled = false;
      this.#finish(run, label, 1);
    } finally {
      if (isCancelled) this.#host.record({ event: "returned", run });
    }
  }

  async #handle(reader: Reader, { origin, epoch }: ReceivedMessage, label: Label, attempt = 1): Promise<Labelled> {
    const run = this.#begin(reader, label, attempt);
    this.#host.compute(label.computeMs ?? 0);
    if (label.waitMs) await this.#host.sleep(label.waitMs);
    if (label.sendsFirst)
      await this.#client.call({ kind: "send", times: label.sendsFirst, computeMs: 8 }, { id: origin, epoch });
    if (!label.crashes) return this.#finish(run, label, attempt);
    this.#host.record({ event: "ending", how: reader === "worker" ? "poison" : "crash" });
    this.#host.kill();
    return new Promise(() => {});
  }

  /** @returns the id of the handler run */
  #begin(reader: Reader, { id, computeMs }: Label, attempt = 1): string {
    const run = `${this.#host.number}/${++this.#runs}`;
    this.#host.record({ event: "began", call: id, run, reader, ...(attempt > 1 && { attempt }) });
    this.#inspectBuffers(computeMs !== undefined && reader !== "subscriber" && reader !== "loop");
    return run;
  }

  /**
   * Records how many messages have arrived. A handler can't tell whether its message was late on the network, or has
   * waited behind other handlers. But buffers fill on arrival, and a busy process runs a handler in each turn of its
   * event loop, so each handler looks at them.
   */
  #inspectBuffers(willCompute: boolean): void {
    const buffered = this.#subscription?.buffered ?? 0;
    const total = this.#readCount + buffered;
    if (buffered > 0 && total > this.#arrivedCount) this.#host.record({ event: "buffered", total });
    this.#arrivedCount = total;
    this.#loop?.inspect(willCompute);
  }

  #finish(run: string, { throws = 0, refuses, resultBytes }: Label, attempt: number): Labelled {
    this.#host.record({ event: attempt <= throws || refuses ? "threw" : "returned", run });
    if (attempt <= throws) throw new Error("scripted error");
    if (refuses) throw new this.#host.AnswerError("refused");
    return encode({ id: run }, resultBytes);
  }

  #members(): ProcessName[] {
    return this.#peer.peers({ where: { status: ["alive", "suspect"] } }).map(nameOf);
  }

  #snapshot(): Snapshot {
    const peer = this.#peer;
    const idOf = (value: Labelled): string => labelOf(this.#host, value).id;
    const owner = peer.owner("leader");
    return {
      members: this.#members(),
      owner: owner && nameOf(owner),
      latest: Object.fromEntries(
        peer
          .latest("settings")
          .entries()
          .map((value) => [value.key, idOf(value)]),
      ),
      presence: peer.presence("room").list().map(idOf),
      presenceByChanges: [...this.#presence.values()],
      inUse: {
        calls: peer.ownTopics().reduce((sum, { running, waitingJobs }) => sum + running + waitingJobs, 0),
        suspicions: peer.peers({ where: { status: "suspect" } }).length,
        ...this.#host.inUse(),
      },
    };
  }
}

function patternOf(topic = "*"): string {
  return `message/${topic}`;
}
