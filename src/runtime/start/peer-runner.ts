/** Gives the API its access to the core, the clock and the disk of a real process. */

import { setTimeout as pause } from "node:timers/promises";
import type { PeerServices } from "../../peer/api/peer-services.ts";
import type { PeerRunner } from "../../peer/api/runner.ts";
import { batchPace } from "../../peer/net/pacing/batch-pace.ts";
import { isolated } from "../../peer/net/platform/async-context.ts";
import { nextTurn } from "../../peer/net/platform/next-turn.ts";
import type { DiskDirectory } from "../../peer/storage/data-directory/directory.ts";
import { SnapshotFile } from "../../peer/storage/snapshot-file.ts";
import type { PeerNetwork } from "./peer-network.ts";

/** Longest time that a leaving peer waits for its seeds. */
const partingMaxMs = 500;
const partingStepMs = 10;

/** The runner of a peer on real sockets. Its `close` also closes the data directory. */
export function runnerOf(
  { driver, brokenInvariant }: PeerNetwork,
  services: PeerServices,
  dataDirectory: DiskDirectory | undefined,
): PeerRunner {
  const runner: PeerRunner = {
    get address() {
      return driver.core.self.contact.address;
    },
    call: (input) => driver.call((core, at) => input(core, at, Date.now())),
    soon: batchPace(driver.publishLoop),
    callAndWrite: (input) => driver.callAndWrite(input),
    warn: (message) => services.warn(message),
    async settle(isSettled, limitMs) {
      const start = performance.now();
      while (!isSettled() && performance.now() - start < limitMs) await pause(partingStepMs);
      return performance.now() - start;
    },
    isolated,
    nextTurn,
    readBreak: (blockedMs) => driver.readBreak.take(blockedMs),
    monotonicMs: () => performance.now(),
    brokenInvariant,
    cpuMs() {
      const { user, system } = process.cpuUsage();
      return (user + system) / 1_000;
    },
    snapshot: (path, map) => new SnapshotFile(path, map),
    unref: () => driver.unref(),
    async close() {
      dataDirectory?.close();
      // Give the peer a moment to dial its seeds and unregister.
      await runner.settle(() => !driver.core.isParting, partingMaxMs);
      await driver.close();
    },
  };
  return runner;
}
