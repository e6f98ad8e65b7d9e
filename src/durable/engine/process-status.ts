/**
 * Tells which processes run, and which have provably ended. A lock passes to the next caller as soon as its holder has
 * exited, so a wrong verdict would give it two holders. Silence is therefore never proof, since a frozen or cut-off
 * process is silent too. These are:
 *
 * - The operating system refuses the socket of a process that is listed in this process's data directory.
 * - A process that could be dialed is declared dead, and each accuser has found its address refusing or taken by
 *   another peer. A NAT also refuses, so this says nothing about a process behind one.
 * - A later process of the same peer has its address. At another address, it may be a copy of the machine.
 */
import { processName } from "../../peer/api/data-directory.ts";
import type { ExtensionHooks } from "../../peer/api/extension.ts";
import type { Peer } from "../../peer/api/peer.ts";
import type { PeerState } from "../../protocol/core/model/record.ts";
import type { ProcessStatus } from "../deployment/service.ts";

/** This many processes are remembered after their end. An older one is silent again, and its leases run out instead. */
const endedMax = 4_096;
/** A connection to a stalled process closes without a verdict when that process is killed, and is made again. */
const reconnectMs = 100;

type Verdict = Exclude<ProcessStatus, "stalled">;

/** The process of a client's name, or of any name that begins with the ID and the epoch of a peer. */
export function processOfName(name: string): string {
  return name.split("-", 2).join("-");
}

/** Follows the member list of a peer, on its own thread. */
export class ProcessStatuses {
  readonly #hooks: ExtensionHooks;
  readonly #listener: (process: string, status: ProcessStatus) => void;
  readonly #running = new Set<string>();
  /** For each stalled process, the function that cancels the end of its `maxPauseMs`. */
  readonly #stalled = new Map<string, () => void>();
  /** Oldest first. */
  readonly #ended = new Map<string, "left" | "exited">();
  /** The processes that the operating system has confirmed to have ended. A member list that lags can't undo that. */
  readonly #confirmed = new Set<string>();
  /** For each process whose socket is being tried, the function that ends the try. */
  readonly #probes = new Map<string, () => void>();
  readonly #cleanUps: (() => void)[];
  #isEnded = false;

  /**
   * @param listener - gets each change, beginning with the present members, before the constructor returns. A process
   *   of which it has not been told is `silent`, so a copy of the statuses can drop those. See {@link processOfName}
   */
  constructor(peer: Peer, hooks: ExtensionHooks, listener: (process: string, status: ProcessStatus) => void) {
    this.#hooks = hooks;
    this.#listener = listener;
    this.#cleanUps = (["join", "alive", "suspect", "dead", "leave"] as const).map((type) =>
      // If a restart is the first news of a crash, the event `dead` has the status of the new process.
      peer.on(type, ({ peer: state }) => this.#follow(type === "dead" ? { ...state, status: "dead" } : state)),
    );
    for (const state of peer.peers()) this.#follow(state);
    for (const { name, maxPauseMs } of hooks.dataDirectory?.listed() ?? []) this.#expect(name, maxPauseMs);
  }

  /** @param name - that of a process, or of one of its clients */
  statusOf(name: string): ProcessStatus {
    const process = processOfName(name);
    if (this.#stalled.has(process)) return "stalled";
    return this.#running.has(process) ? "running" : (this.#ended.get(process) ?? "silent");
  }

  end(): void {
    this.#isEnded = true;
    for (const cleanUp of [...this.#cleanUps, ...this.#probes.values(), ...this.#stalled.values()]) cleanUp();
    this.#probes.clear();
  }

  /**
   * Say that a worker computes for 20 s, and the only other process restarts meanwhile. The new one can't meet the worker,
   * so only the directory shows that it still runs, and that its job must not start again.
   */
  #expect(process: string, maxPauseMs: number): void {
    const { dataDirectory, schedule } = this.#hooks;
    const id = process.split("-")[0]!;
    const listed = this.#hooks.peer(id);
    if (process === dataDirectory!.self || (listed !== undefined && processName(listed) === process)) return;
    this.#stalled.set(
      process,
      schedule.after(maxPauseMs, () => this.#endStall(process)),
    );
    this.#listener(process, "stalled");
    this.#probe(id, process);
  }

  #endStall(process: string): void {
    if (this.#stalled.has(process)) this.#set(process, "silent");
  }

  /** @param state - as of its event. The member list may have moved on since, and then has the last word */
  #follow(state: PeerState): void {
    if (state.id === undefined || this.#hooks.schedule.isEnded) return;
    const process = processName(state);
    const judge = (): void => {
      const listed = this.#hooks.peer(state.id!);
      const isListed = listed?.epoch === state.epoch;
      this.#set(process, isListed ? this.#verdictOn(listed) : verdictOnEarlier(state, listed));
      if (!isListed || listed.status !== "alive") this.#probe(state.id!, process);
    };
    // If the process has been replaced since an event that shows it running, a later event says how it has ended.
    if (state.status === "alive" || state.status === "suspect") {
      if (this.#hooks.peer(state.id)?.epoch === state.epoch) judge();
    } else this.#afterLastCalls(state.id, judge);
  }

  #verdictOn({ id, status, isDialable }: PeerState): Verdict {
    if (status !== "dead") return status === "left" ? "left" : "running";
    const accusations = this.#hooks.schedule.runner.call(({ inspection }) => inspection.accusationsOf(id!));
    const isRefusing = accusations.every(({ evidence }) => evidence === "refused" || evidence === "replaced");
    return isDialable && isRefusing && accusations.length > 0 ? "exited" : "silent";
  }

  /** A process that is not listed may have another directory, or a deleted one, so its missing socket proves nothing. */
  #probe(id: string, process: string): void {
    const isListed = this.#hooks.dataDirectory?.maxPauseMsOf(process) !== undefined;
    if (isListed && !this.#probes.has(process) && !this.#ended.has(process)) this.#connect(id, process);
  }

  #connect(id: string, process: string): void {
    const { dataDirectory, schedule } = this.#hooks;
    const stop = (): void => {
      this.#probes.get(process)?.();
      this.#probes.delete(process);
    };
    const confirm = (): void => {
      this.#set(process, "exited");
      this.#confirmed.add(process);
    };
    const onClose = (hasEnded: boolean): void => {
      stop();
      if (hasEnded) this.#afterLastCalls(id, confirm);
      else if (!schedule.isEnded)
        this.#probes.set(
          process,
          schedule.after(reconnectMs, () => this.#connect(id, process)),
        );
    };
    const onAnswer = (): void => {
      stop();
      this.#endStall(process);
    };
    this.#probes.set(process, dataDirectory!.connect(process, { onAnswer, onClose }));
  }

  /** The news of an end must not overtake what the process has sent last, such as the result of a job. */
  #afterLastCalls(id: string, code: () => void): void {
    const run = (): void => {
      if (!this.#isEnded && !this.#hooks.schedule.isEnded) code();
    };
    const lastCalls = this.#hooks.schedule.isEnded ? undefined : this.#hooks.lastCallsOf([id]);
    if (lastCalls === undefined) run();
    else void lastCalls.then(run);
  }

  #set(process: string, status: Verdict): void {
    const before = this.statusOf(process);
    // Only a sign of life takes a verdict back, and the first word about an end stays.
    if (status === before || this.#confirmed.has(process) || (this.#ended.has(process) && status !== "running")) return;
    this.#stalled.get(process)?.();
    this.#stalled.delete(process);
    this.#running.delete(process);
    this.#ended.delete(process);
    if (status === "running") this.#running.add(process);
    else if (status !== "silent") this.#ended.set(process, status);
    this.#listener(process, status);
    if (this.#ended.size <= endedMax) return;
    const oldest = this.#ended.keys().next().value!;
    this.#ended.delete(oldest);
    this.#confirmed.delete(oldest);
    this.#listener(oldest, "silent");
  }
}

/** @param listed - what the member list has under the same ID, which is not this process */
function verdictOnEarlier(state: PeerState, listed: PeerState | undefined): Verdict {
  if (state.status === "left") return "left";
  const hasTakenAddress = listed !== undefined && listed.epoch > state.epoch && listed.address === state.address;
  return hasTakenAddress && state.isDialable && listed.isDialable ? "exited" : "silent";
}
