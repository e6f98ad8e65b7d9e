/** An application's process in virtual time, with an event loop that its handlers can block. */

import type { AnswerError } from "../../../src/peer/api/errors.ts";
import type { Peer } from "../../../src/peer/api/peer.ts";
import type { Address } from "../../../src/protocol/core/model/address.ts";
import type { VirtualNetwork } from "../../../src/sim/network.ts";
import type { AnyMessage, VirtualPeer, VirtualPeerOptions } from "../../../src/sim/virtual-peer.ts";
import { copyOf } from "./databases.ts";
import type { Application, Command, Host } from "./host.ts";
import type { Library } from "./library.ts";
import type { Entry } from "./lines.ts";

/** As in `createPeer`: its default `joinTimeoutMs`, and how often a closing peer checks what it waits for. */
const joinTimeoutMs = 5_000;
const settleStepMs = 10;

/** What a host gets from its cluster. */
export interface VirtualHostOptions
  extends Pick<VirtualPeerOptions, "self" | "config" | "makeClassic" | "beginning" | "onActivity" | "clockAheadMs"> {
  readonly dataDirectory?: VirtualPeerOptions["dataDirectory"];
  readonly hasContacts?: boolean;
  readonly hasPauseOption?: boolean;
  /**
   * Whether what the process sends after `compute` leaves only when the network has caught up. A replica's messages carry
   * its clock, so they would otherwise arrive from the future, and set the clocks of its followers forward.
   */
  readonly holdsOutput?: boolean;
  /** The address at which the process listens. Default: the one that it advertises. */
  readonly machine?: Address;
  readonly library: Library;
  readonly number: number;
  readonly slot: number;
  startApp(peer: Peer, host: VirtualHost): Application;
  record(entry: Entry): void;
  isRunning(address: Address): boolean;
}

/**
 * Runs one application on a virtual peer. `compute` moves the clock of this process ahead of the network's. When its
 * microtasks have run, the process is frozen until the network has caught up. So handlers use up their time slices, and
 * delay probes and timers, as real ones do.
 */
export class VirtualHost implements Host {
  readonly number: number;
  readonly slot: number;
  readonly AnswerError: typeof AnswerError;
  readonly virtual: VirtualPeer;
  /** Set during an outage that stops the process. */
  isStopped = false;
  hasExited = false;
  /** The skew of its machine's clock. A change takes effect when the process runs. */
  clockAheadMs: number;
  readonly #network: VirtualNetwork<AnyMessage>;
  readonly #options: VirtualHostOptions;
  /** Ordered by time. */
  readonly #timers: { readonly at: number; resolve(): void }[] = [];
  readonly #commands: Command[] = [];
  readonly #joinBy: number;
  #app: Application | undefined;
  #seenAheadMs: number;
  #busyUntil = 0;
  #mustExit = false;
  /** Whether the process has read its sockets since {@link endTurn}. */
  #hasRead = true;

  constructor(network: VirtualNetwork<AnyMessage>, options: VirtualHostOptions) {
    this.number = options.number;
    this.slot = options.slot;
    this.AnswerError = options.library.AnswerError;
    this.#network = network;
    this.#options = options;
    this.#joinBy = network.now + joinTimeoutMs;
    this.clockAheadMs = this.#seenAheadMs = options.clockAheadMs ?? 0;
    this.virtual = new options.library.VirtualPeer(network, {
      ...options,
      clockMs: () => this.#clockMs + this.#seenAheadMs,
      eventLoop: {
        monotonicMs: () => this.#clockMs,
        nextTurn: () => {
          // An alarm of the core waits for a turn. The network must stop for that, or an idle one would run past it.
          options.onActivity();
          return this.#sleepUntil(Math.max(network.now + 1, this.#busyUntil));
        },
      },
      settle: async (isSettled, limitMs) => {
        const start = this.#clockMs;
        while (!isSettled() && this.#clockMs - start < limitMs) await this.sleep(settleStepMs);
        return this.#clockMs - start;
      },
    });
    this.virtual.events.hold();
  }

  /** When the process needs its next {@link turn}, unless the network has an input for it before. */
  get dueAt(): number {
    if (this.isStopped) return Number.POSITIVE_INFINITY;
    if (this.#busyUntil > this.#network.now) return this.#busyUntil;
    return Math.min(
      this.#timers[0]?.at ?? Number.POSITIVE_INFINITY,
      this.#app ? Number.POSITIVE_INFINITY : this.#joinBy,
    );
  }

  record(entry: Entry): void {
    this.#options.record(entry);
  }

  sleep(forMs: number): Promise<void> {
    return this.#sleepUntil(this.#clockMs + forMs);
  }

  compute(forMs: number): void {
    this.#busyUntil = this.#clockMs + forMs;
    if (this.#options.holdsOutput && forMs > 0) this.virtual.process.block();
  }

  inUse(): Record<string, number> {
    const { process } = this.virtual;
    return {
      timers: process.core.inspection.alarms,
      "active sessions": process.core.inspection.activeSessions,
      "connections to ended processes": process.linked().filter((address) => !this.#options.isRunning(address)).length,
    };
  }

  kill(): void {
    this.virtual.process.crash();
    this.exit();
  }

  exit(): void {
    this.#mustExit = true;
  }

  sendCommand(command: Command): void {
    this.#commands.push(command);
  }

  /**
   * Freezes, thaws or ends the process. Call it only while no microtask is pending, because a real process never stops
   * between two microtasks.
   */
  sync(): void {
    if (this.#mustExit && !this.hasExited) {
      this.hasExited = true;
      this.record({ event: "exited" });
      this.#network.reportTurn(this.virtual.process, false);
    }
    if (this.#isBlocked) this.virtual.process.freeze();
    else {
      this.virtual.process.thaw();
      this.virtual.process.unblock();
    }
    this.#hasRead ||= !this.#isBlocked;
  }

  /**
   * Ends a turn of the event loop, before time passes. Data that waited for a full receive buffer now moves into it,
   * and is read in the next turn.
   */
  endTurn(): void {
    if (this.#hasRead) this.#network.reportTurn(this.virtual.process, this.#isBlocked);
    this.#hasRead = !this.#isBlocked;
  }

  /** Runs the timers and commands that are due. Call it after the process has read its sockets. */
  turn(): void {
    if (this.virtual.process.frozen || this.#mustExit || this.isStopped) return;
    const { now } = this.#network;
    const { peer, process, events } = this.virtual;
    if (this.clockAheadMs !== this.#seenAheadMs) this.#stepClock();
    if (this.#app === undefined && (process.core.isDirectoryKnown || now >= this.#joinBy)) {
      this.#app = this.#options.startApp(peer, this);
      events.release();
    }
    while (this.#timers.length > 0 && this.#timers[0]!.at <= now) {
      this.#options.onActivity();
      this.#timers.shift()!.resolve();
    }
    while (this.#app !== undefined && this.#commands.length > 0) {
      this.#options.onActivity();
      const command = this.#commands.shift()!;
      const copy = command.do === "report" ? copyOf(peer) : undefined;
      if (copy !== undefined) this.record(copy);
      this.#app.execute(command);
    }
  }

  /** As in `src/peer/net/platform/clock.ts`, the core's clock follows only the steps forward. */
  #stepClock(): void {
    const { process } = this.virtual;
    process.clockAheadMs += Math.max(0, this.clockAheadMs - this.#seenAheadMs);
    this.#seenAheadMs = this.clockAheadMs;
    // Any call moves the core's next wake-up to the new time.
    process.call(() => {});
  }

  get #isBlocked(): boolean {
    return this.isStopped || this.#busyUntil > this.#network.now;
  }

  get #clockMs(): number {
    return Math.max(this.#network.now, this.#busyUntil);
  }

  #sleepUntil(at: number): Promise<void> {
    return new Promise((resolve) =>
      this.#timers.splice(this.#timers.findLastIndex((timer) => timer.at <= at) + 1, 0, { at, resolve }),
    );
  }
}
