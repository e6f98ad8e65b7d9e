/** The processes of an election or of shards, the faults that strike them, and the tasks that run in them. */
import type { Peer } from "../../../../src/peer/api/peer.ts";
import type { Scene } from "../subject.ts";

/** The options of all hosts. */
export interface HostSetup {
  readonly hosts: number;
  readonly atLeast?: number;
  readonly maxPauseMs?: number;
}

/** For how long tasks have run twice or not at all. A task of a frozen process counts as not running. */
export interface TaskTimes {
  overlapMs: number;
  gapMs: number;
}

/** The hosts of one program. The network's first peer is none of them, and stays with the majority. */
export class Hosts {
  /** Those that have not ended, oldest first. */
  readonly alive: Peer[] = [];
  readonly #scene: Scene;
  readonly #setup: HostSetup;
  readonly #taskCount: number;
  readonly #frozen = new Set<Peer>();
  readonly #isolated = new Set<Peer>();
  readonly #runs = new Set<{ readonly peer: Peer; readonly task: number }>();
  #times: TaskTimes = { overlapMs: 0, gapMs: 0 };
  #countedUntil: number;

  /** @param taskCount - how many different tasks should be running */
  constructor(scene: Scene, setup: HostSetup, taskCount: number) {
    this.#scene = scene;
    this.#setup = setup;
    this.#taskCount = taskCount;
    this.#countedUntil = scene.network.now;
  }

  /** The hosts that are neither frozen nor cut off, oldest first. */
  get healthy(): Peer[] {
    return this.alive.filter((peer) => !this.#frozen.has(peer) && !this.#isolated.has(peer));
  }

  /** The hosts that run a task, in the order of their starts. Frozen ones are left out. */
  runnersOf(task: number): Peer[] {
    const runs = [...this.#runs].filter((run) => run.task === task);
    return runs.map(({ peer }) => peer).filter((peer) => this.alive.includes(peer) && !this.#frozen.has(peer));
  }

  start(): Peer {
    const peer = this.#scene.network.addPeer({ maxPauseMs: this.#setup.maxPauseMs });
    this.alive.push(peer);
    return peer;
  }

  /** Notes that a task runs until its signal fires. */
  run(peer: Peer, task: number, signal: AbortSignal): void {
    const run = { peer, task };
    this.#change(() => this.#runs.add(run));
    signal.addEventListener("abort", () => this.#change(() => this.#runs.delete(run)));
  }

  async stall(peer: Peer, forMs: number): Promise<void> {
    const { network, sleep } = this.#scene;
    this.#change(() => this.#frozen.add(peer));
    network.freeze(peer);
    await sleep(forMs);
    this.#change(() => this.#frozen.delete(peer));
    network.thaw(peer);
  }

  /** Cuts a host off from all others, until {@link heal}. */
  isolate(peer: Peer): void {
    this.#isolated.add(peer);
    this.#scene.network.partition(...Array.from(this.#isolated, (one) => [one]));
  }

  /** Ends all cuts, and waits until the last retransmission timer has restored its link. */
  async heal(): Promise<void> {
    if (this.#isolated.size === 0) return;
    this.#isolated.clear();
    this.#scene.network.heal();
    await this.#scene.sleep(70_000);
  }

  crash(peer: Peer): void {
    this.#remove(peer);
    this.#scene.network.crash(peer);
  }

  /** @returns `resolves`, or how it has failed */
  async drain(peer: Peer): Promise<string> {
    const outcome = await peer.drain({ timeoutMs: 20_000 }).then(
      () => "resolves",
      ({ code }) => `rejects with ${code}`,
    );
    this.#remove(peer);
    return outcome;
  }

  /** The times since the last call. */
  takeTimes(): TaskTimes {
    const times = this.#times;
    this.#change(() => (this.#times = { overlapMs: 0, gapMs: 0 }));
    return times;
  }

  #remove(peer: Peer): void {
    this.#change(() => this.alive.splice(this.alive.indexOf(peer), 1));
  }

  /** Adds the time since the last change to the state that has held until now. */
  #change(change: () => unknown): void {
    const { now } = this.#scene.network;
    if (now > this.#countedUntil) {
      const counts = Array.from({ length: this.#taskCount }, (_, task) => this.runnersOf(task).length);
      if (counts.some((count) => count > 1)) this.#times.overlapMs += now - this.#countedUntil;
      if (counts.includes(0)) this.#times.gapMs += now - this.#countedUntil;
      this.#countedUntil = now;
    }
    change();
  }
}

/** Far from the limits at which a process counts as dead: about 5 s by default, and 35 s with the declared pause. */
export const stallsMs = { brief: 1_500, long: 15_000, beyondPause: 50_000 } as const;

/** For how long a step is observed. It is longer than any lease or declared pause. */
export const quietMs = 45_000;

/** A data directory declares this pause by default. */
const maxPauseMs = 30_000;

/** The deployments that elections and shards are tried in. */
export const hostSetups: Readonly<Record<string, HostSetup>> = {
  default: { hosts: 3 },
  pause: { hosts: 3, maxPauseMs },
  "at-least": { hosts: 3, atLeast: 2 },
  "at-least-pause": { hosts: 3, atLeast: 2, maxPauseMs },
  two: { hosts: 2 },
  "two-at-least-pause": { hosts: 2, atLeast: 2, maxPauseMs },
};
