/** The running members of one system, one on each host. */
import { randomBytes, randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { allKilled } from "../children.ts";
import { usageOf } from "../harness/usage.ts";
import { killWithParent } from "../harness/watchdog.ts";
import { BenchError } from "../harness/workspace.ts";
import { sum } from "../statistics.ts";
import { type Hosts, sentByHostOf } from "./hosts.ts";
import { Observations, type Published, type Requested } from "./observations.ts";
import type { Member, StartMember } from "./systems.ts";

const messageBytes = 200;
const usualMessagesPerS = 4;
const requestIntervalMs = 40;
const pollMs = 10;
const joinLimitMs = 60_000;

/** What all members together have used since their start. */
export interface Cost {
  readonly at: number;
  readonly bytes: number;
  readonly packets: number;
  readonly cpuMs: number;
  readonly residentBytes: number;
}

/** Starts, disturbs and observes the members. Each wait rejects once the signal aborts or a member ends by itself. */
export class Cluster {
  readonly hosts: Hosts;
  readonly seen: Observations;
  readonly #startMember: StartMember;
  readonly #progress: (line: string) => void;
  readonly #members = new Map<number, Member>();
  readonly #failure = new AbortController();
  readonly #signal: AbortSignal;
  #published = 0;
  /** Whether all members have published together since the last one started. */
  #isWarm = false;

  constructor(hosts: Hosts, startMember: StartMember, signal: AbortSignal, progress: (line: string) => void) {
    this.hosts = hosts;
    this.seen = new Observations(hosts.places.length);
    this.#startMember = startMember;
    this.#progress = progress;
    this.#signal = AbortSignal.any([signal, this.#failure.signal]);
  }

  /** Whether the system can publish without retention. */
  get hasUnretained(): boolean {
    return this.#members.values().every(({ publishUnretained }) => publishUnretained !== undefined);
  }

  /** Removes all losses, starts a member on each host that has none, and waits until all know each other. */
  async restore(): Promise<void> {
    await this.hosts.drop(() => undefined);
    for (const place of this.hosts.places) if (!this.#members.has(place)) this.#start(place);
    if ((await this.timeUntil(() => this.seen.isWhole, joinLimitMs)) === undefined) {
      throw new BenchError(`the members did not all find each other within ${joinLimitMs / 1_000} s`);
    }
  }

  /** Lets the members publish for a while, unless they have done so before. */
  async warmUp(forMs: number): Promise<void> {
    if (!this.#isWarm) await this.publishFor(forMs);
    this.#isWarm = true;
  }

  /** Kills a member. Its host stays up, and so refuses connections. */
  kill(place: number): void {
    this.#members.get(place)!.process.kill("SIGKILL");
    this.#members.delete(place);
  }

  /** Stops a member's process. @returns a function that resumes it */
  freeze(place: number): () => void {
    const { process } = this.#members.get(place)!;
    process.kill("SIGSTOP");
    return () => void process.kill("SIGCONT");
  }

  /** Lets the members take turns to publish, at a steady rate. */
  async publishFor(forMs: number, messagesPerS = usualMessagesPerS, isUnretained = false): Promise<Published[]> {
    const publishIntervalMs = 1_000 / messagesPerS;
    const messages: Published[] = [];
    const startedAt = performance.now();
    while (messages.length * publishIntervalMs < forMs) {
      const message = this.seen.onPublish(this.#published++ % this.#members.size, performance.now());
      const member = this.#members.get(message.from)!;
      (isUnretained ? member.publishUnretained! : member.publish)(message.id, fillerFor(message.id));
      messages.push(message);
      await this.pause(startedAt + messages.length * publishIntervalMs - performance.now());
    }
    return messages;
  }

  /** Lets the members take turns to send a request to a random other one. None if the system has no requests. */
  async requestFor(forMs: number): Promise<Requested[]> {
    const requests: Requested[] = [];
    const { size } = this.#members;
    const startedAt = performance.now();
    while (requests.length * requestIntervalMs < forMs) {
      const from = requests.length % size;
      const send = this.#members.get(from)!.request;
      if (send === undefined) break;
      const request = this.seen.onRequest(performance.now());
      send((from + randomInt(1, size)) % size, request.id, fillerFor(request.id));
      requests.push(request);
      await this.pause(startedAt + requests.length * requestIntervalMs - performance.now());
    }
    return requests;
  }

  cost(): Cost {
    const each = [...this.#members.values()].map(({ process: { pid } }) => ({
      ...sentByHostOf(pid!),
      ...usageOf(pid!),
    }));
    const total = (name: Exclude<keyof Cost, "at">): number => sum(each.map((one) => one[name]));
    return {
      at: performance.now(),
      bytes: total("bytes"),
      packets: total("packets"),
      cpuMs: total("cpuMs"),
      residentBytes: total("residentBytes"),
    };
  }

  async pause(ms: number): Promise<void> {
    await sleep(Math.max(0, ms), undefined, { signal: this.#signal }).catch(() => this.#signal.throwIfAborted());
  }

  /** Waits for a condition. @returns the milliseconds that it took, or undefined after the limit */
  async timeUntil(holds: () => boolean, limitMs: number): Promise<number | undefined> {
    const startedAt = performance.now();
    while (!holds()) {
      if (performance.now() - startedAt >= limitMs) return undefined;
      await this.pause(pollMs);
    }
    return performance.now() - startedAt;
  }

  /** Kills all members. */
  async end(): Promise<void> {
    const processes = [...this.#members.values()].map(({ process }) => process);
    this.#members.clear();
    await allKilled(processes, "SIGKILL");
  }

  #start(place: number): void {
    this.#isWarm = false;
    this.seen.onStart(place);
    const member = this.#startMember(this.hosts, place, {
      onMember: (other, isAlive) => this.seen.onMember(place, other, isAlive),
      onMessage: (id) => this.seen.onMessage(place, id, performance.now()),
      onAnswer: (id) => this.seen.onAnswer(id, performance.now()),
      onRefusal: (cause) => this.#progress(`a call of member ${place} has failed: ${cause}`),
    });
    this.#members.set(place, member);
    killWithParent(member.process);
    let stderr = "";
    member.process.stderr!.setEncoding("utf8").on("data", (text: string) => {
      stderr = (stderr + text).slice(-2_000);
    });
    const fail = (cause: unknown): void => {
      if (this.#members.get(place) !== member) return;
      this.#failure.abort(new BenchError(`member ${place} has ended with ${cause}\n${stderr}`.trim()));
    };
    member.process.on("error", fail).once("close", (code, signal) => fail(code ?? signal));
  }
}

/** The text that follows an ID in a message. It is random, because Serf compresses its packets. */
function fillerFor(id: string): string {
  return randomBytes(messageBytes)
    .toString("base64")
    .slice(0, messageBytes - id.length - 1);
}
