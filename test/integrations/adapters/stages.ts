/** Transports with fault injection for an application's members: a virtual network of peers, or a real Redis server. */
import { connect, createServer, type Socket } from "node:net";
import { setTimeout as sleep, setImmediate as turn } from "node:timers/promises";
import { vi } from "vitest";
import { createTestNetwork, type Peer } from "../../../src/index.ts";
import { atEnd, closedAtEnd } from "../../support/cleanup.ts";
import { patienceMs, until } from "../../support/patience.ts";
import { serve } from "../../support/ports.ts";
import type { Carrier } from "./libraries.ts";

/** The carrier of one member. */
export interface Place {
  readonly carrier: Carrier;
  freeze(): void;
  /** Cuts it off from all others. */
  cut(): void;
  /** Ends a freeze or a cut. */
  restore(): void;
  kill(): void;
  /** Closes it gracefully. */
  close(): Promise<void>;
}

export interface Stage {
  add(): Promise<Place>;
  /** Lets time pass. */
  pass(forMs: number): Promise<void>;
  /** Lets time pass until the promise is settled. */
  until<Result>(promise: Promise<Result>): Promise<Result>;
}

/** Peers in virtual time, which `Date` follows. Real sockets and timers of the libraries make progress too. */
export async function virtualStage(): Promise<Stage> {
  const network = closedAtEnd(await createTestNetwork({ peers: 0, latencyMs: [1, 2] }));
  vi.useFakeTimers({ toFake: ["Date"], now: network.now });
  atEnd(() => vi.useRealTimers());
  const pass = async (forMs: number): Promise<void> => {
    for (let leftMs = forMs; leftMs > 0; leftMs -= 100) {
      await network.advance(Math.min(leftMs, 100));
      vi.setSystemTime(network.now);
      await turn();
    }
  };
  const stage: Stage = {
    pass,
    async until(promise) {
      let isOpen = true;
      const settled = promise.finally(() => {
        isOpen = false;
      });
      settled.catch(() => {});
      // The network runs first: a closing peer waits only while time passes.
      for (const end = performance.now() + patienceMs; isOpen; await sleep(1)) {
        if (performance.now() > end) throw new Error("the promise hangs");
        await pass(10);
      }
      return settled;
    },
    async add() {
      const peer: Peer = network.addPeer();
      await stage.until(peer.ready({ atLeast: 1 }));
      let restore = (): void => network.heal();
      return {
        carrier: peer,
        freeze() {
          network.freeze(peer);
          restore = () => network.thaw(peer);
        },
        cut: () => network.partition([peer]),
        restore: () => restore(),
        kill: () => network.crash(peer),
        close: () => network.until(peer.close()),
      };
    },
  };
  return stage;
}

/** Each member reaches Redis through a relay of its own, in which the faults happen. */
export function redisStage(redisPort: number): Stage {
  return {
    // Redis has no timeouts for subscribers, so a short wait is as good as a long one.
    pass: (forMs) => sleep(Math.min(forMs, 30)),
    async until(promise) {
      let isSettled = false;
      void Promise.allSettled([promise]).then(() => {
        isSettled = true;
      });
      await until(() => isSettled, "the promise is settled");
      return promise;
    },
    async add() {
      const sockets = new Set<Socket>();
      let isCut = false;
      const relay = createServer((client) => {
        if (isCut) return void client.destroy();
        const pair = [client, connect(redisPort, "127.0.0.1")];
        for (const [i, socket] of pair.entries()) {
          const other = pair[1 - i]!;
          sockets.add(socket.setNoDelay());
          socket.on("data", (bytes) => other.write(bytes)).on("error", () => {});
          socket.on("close", () => other.end());
        }
      });
      const cut = (): void => {
        isCut = true;
        for (const socket of sockets) socket.destroy();
      };
      const restore = (): void => {
        isCut = false;
        for (const socket of sockets) socket.resume();
      };
      const freeze = (): void => {
        for (const socket of sockets) socket.pause();
      };
      return { carrier: await serve(relay), freeze, cut, kill: cut, restore, close: async () => {} };
    },
  };
}
