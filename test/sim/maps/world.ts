/** Virtual peers with the public API, for shared maps. They keep ids and files over restarts, and links have limits. */
import { setImmediate as turn } from "node:timers/promises";
import { PeerInbox } from "../../../src/api/inbox.js";
import { Peer } from "../../../src/api/peer.js";
import type { PeerRunner } from "../../../src/api/runner.js";
import type { SharedValue } from "../../../src/api/shared-maps.js";
import { ClassicBridge } from "../../../src/classic/bridge.js";
import { joinAddress } from "../../../src/core/address.js";
import { peerConfig } from "../../../src/core/config.js";
import type { PeerId } from "../../../src/core/identity.js";
import { PeerCore } from "../../../src/core/peer-core.js";
import type { PeerEvent } from "../../../src/core/peer-events.js";
import { noSignatures } from "../../../src/core/signatures.js";
import { messageBytes } from "../../../src/sim/message-bytes.js";
import { VirtualNetwork } from "../../../src/sim/network.js";
import type { VirtualProcess } from "../../../src/sim/process.js";
import { simulatedSignatures } from "../../../src/sim/scenario/forgeries.js";
import { virtualFile } from "../../../src/sim/virtual-file.js";
import type { AnyMessage } from "../../../src/sim/virtual-peer.js";

export const dayMs = 86_400_000;
const limitMs = 120_000;
const addressOf = (place: number) => joinAddress(`10.0.0.${place + 1}`, 5000)!;

/** One process. */
export interface Member {
  readonly peer: Peer;
  readonly process: VirtualProcess<PeerCore>;
  /** The error of its machine's clock. */
  readonly clock: { aheadMs: number };
  kill(): void;
}

export class MapWorld {
  readonly network: VirtualNetwork<AnyMessage>;
  readonly members: Member[] = [];
  /** Entries that were sent on all links together. */
  sentEntries = 0;
  readonly #isSigning: boolean;

  constructor({ randomSeed = 1, isSigning = true } = {}) {
    this.#isSigning = isSigning;
    this.network = new VirtualNetwork<AnyMessage>({ randomSeed, latencyMs: [1, 5], measure: messageBytes });
    this.network.setBandwidth({ linkBytesPerS: 50_000_000 });
  }

  /** Starts the next process of a place, and kills the one before. By default it dials all other places. */
  start(place: number, contacts: Iterable<number> = this.members.keys()): Member {
    const { network } = this;
    this.members[place]?.kill();
    network.run(1);
    const [id, address] = [(place + 1).toString(16).padStart(2, "0").repeat(16) as PeerId, addressOf(place)];
    const signatures = this.#isSigning ? simulatedSignatures : noSignatures;
    const self = { contact: { id, address }, epoch: network.now, network: "test", signatures };
    const [inbox, config, clock] = [new PeerInbox(), peerConfig(), { aheadMs: 0 }];
    const process = network.start<PeerCore, PeerEvent>(
      address,
      (effects, random) =>
        new PeerCore(self, config, ClassicBridge, random, {
          dial: (to, dialect) => effects.dial(to, dialect),
          send: (link, message) => {
            if (message.type === "entries" || message.type === "copy") this.sentEntries += message.entries.length;
            effects.send(link, message);
          },
          end: (link) => effects.end(link),
          close: (link) => effects.close(link),
          notify: (event) => effects.notify(event),
          arrived: (batch, _round, at) => inbox.arrived(batch, at),
          ordered: (batch, at) => inbox.ordered(batch, at),
          clockMs: () => network.now + clock.aheadMs,
        }),
      (event) => inbox.notify(event),
    );
    const traits = { id, network: "test", maxPayloadBytes: 1_024, directory: "full", isObserver: false } as const;
    const peer = new Peer(traits, this.#runnerOf(process), inbox);
    const peers = [...contacts].filter((other) => other !== place).map(addressOf);
    process.call((core, now) => core.start(now, { seeds: [], peers }));
    const kill = () => {
      process.crash();
      inbox.end();
    };
    this.members[place] = { peer, process, clock, kill };
    return this.members[place];
  }

  /** Starts a process, and waits until it has all maps. */
  async join(place = this.members.length): Promise<Member> {
    const member = this.start(place);
    await this.until(member.peer.presence("*").ready());
    return member;
  }

  async advance(forMs: number): Promise<void> {
    await turn();
    this.network.run(forMs);
    await turn();
  }

  /** Lets time pass, and stops in the millisecond in which the promise is settled. */
  async until<Result>(promise: Promise<Result>): Promise<Result> {
    let isSettled = false;
    const settle = () => {
      isSettled = true;
    };
    promise.then(settle, settle);
    await turn();
    for (const end = this.network.now + limitMs; !isSettled; await turn()) {
      if (this.network.now >= end) throw new Error("the promise hangs");
      let steps = 0;
      this.network.runUntil(() => steps++ > 0, limitMs);
    }
    return promise;
  }

  /** All machines sleep for a time. */
  jump(byMs: number): void {
    const running = this.members.filter(({ process }) => process.alive);
    for (const { process } of running) process.freeze();
    this.network.run(byMs);
    for (const { process } of running) process.thaw();
  }

  /** `close` lets time pass by itself. */
  #runnerOf(process: Member["process"]): PeerRunner {
    const { network } = this;
    return {
      address: process.address,
      call: (input) => process.call((core, now) => input(core, now, now)),
      soon: (callback) => queueMicrotask(callback),
      async settle(isSettled, forMs) {
        const start = network.now;
        while (!isSettled() && network.now - start < Math.min(forMs, limitMs)) network.run(1);
        return network.now - start;
      },
      isolated: (code) => code(),
      nextTurn: () => Promise.resolve(),
      snapshot: (path, map) => virtualFile(network.files, path, map),
      unref: () => undefined,
      close: async () => process.crash("end"),
    };
  }
}

/** The texts of values, by key. */
export function textsOf(values: readonly SharedValue[]): Record<string, string> {
  return Object.fromEntries(values.map((value) => [value.key, value.text()]));
}

/** Calls a function with `key 0`, `key 1` and so on. */
export function forKeys(count: number, call: (key: string, index: number) => void): void {
  for (let index = 0; index < count; index++) call(`key ${index}`, index);
}
