/** The peer that all BullMQ objects of a thread share. */
import type { BackendFactory } from "bullmq";
import { HearsayError } from "../../../peer/api/errors.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { readVariable } from "../../../peer/net/platform/read-variable.ts";
import { checkPeerNames, type PeerOptions } from "../../../runtime/peer-options.ts";
import { factoryOf } from "../factory.ts";
import type { PeerLease } from "../lease.ts";
import { PeerRun } from "./peer-run.ts";

/** The module that errors name. */
export const entryPoint = "hearsay/bullmq/register";

/** A global symbol, because a process may load both the ES module and the CommonJS copy of this file. */
const instanceKey = Symbol.for("hearsay.bullmq.register");

/** Hands out leases on the current {@link PeerRun}, and begins a new run if the last one is over. */
export class ProcessPeer {
  readonly factory: BackendFactory = factoryOf(entryPoint, () => this.#acquire());
  #options: PeerOptions = {};
  #run: PeerRun | undefined;

  /** Sets the options of all later runs. @throws HearsayError `bad-option` */
  configure(options: PeerOptions): void {
    if (typeof options !== "object" || options === null)
      throw new HearsayError("bad-option", "configurePeer needs an object with options of createPeer");
    checkPeerNames(options);
    if (options.signal !== undefined)
      throw new HearsayError("bad-option", "configurePeer takes no signal: closing BullMQ's objects aborts the start");
    if (this.#run !== undefined && !this.#run.isOver)
      throw new HearsayError(
        "bad-option",
        "configurePeer was called after the peer had started: call it before getPeer and the first Queue, Worker or " +
          "QueueEvents. If an imported module creates one, call it in a module that is imported earlier",
      );
    this.#options = { ...options };
  }

  /** Takes a lease for the application, which is never released. */
  async keep(): Promise<Peer> {
    const lease = this.#acquire();
    try {
      return (await lease.start()).peer;
    } catch (error) {
      await lease.release(false);
      throw error;
    }
  }

  #acquire(): PeerLease {
    if (this.#run === undefined || this.#run.isOver) {
      checkStorage(this.#options);
      this.#run = new PeerRun(this.#options, this.#run?.ended());
    }
    return this.#run.acquire();
  }
}

/** This thread's {@link ProcessPeer}, which is created at the first call. */
export function processPeer(): ProcessPeer {
  if (!(instanceKey in globalThis)) Object.defineProperty(globalThis, instanceKey, { value: new ProcessPeer() });
  return Reflect.get(globalThis, instanceKey);
}

/** Requires a data directory, peers or seeds. Without any, no job could be stored, and each call would time out. */
function checkStorage({ dataDir, peers, seeds }: PeerOptions): void {
  if (typeof peers === "function") return;
  const options = { HEARSAY_DATA_DIR: dataDir, HEARSAY_PEERS: peers, HEARSAY_SEEDS: seeds };
  // An option overrides its variable even if it is empty.
  if (Object.entries(options).some(([name, option]) => (option ?? readVariable(name)?.trim() ?? "").length !== 0))
    return;
  throw new HearsayError(
    "bad-option",
    `${entryPoint} has nowhere to keep the jobs: set HEARSAY_DATA_DIR to a directory, ` +
      "or set HEARSAY_PEERS or HEARSAY_SEEDS to use the queues of other processes",
  );
}
