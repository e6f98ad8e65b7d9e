/** The CPUs of a virtual network, and what the work of a peer costs on them. */
import { checkNames } from "../../peer/api/options/option-names.ts";

/** CPU time of each kind of work, in milliseconds. */
export interface WorkCosts {
  /**
   * A TLS handshake, for both sides together. With 0, links skip the handshake, as in a network without a secret.
   * Default: 2.7.
   */
  readonly handshakeMs: number;
  /** Making a signature. Default: 0.04. */
  readonly signMs: number;
  /** Checking a signature. Default: 0.1. */
  readonly verifyMs: number;
  /** Waking a process that was idle. A busy process does not pay this. Default: 0.15. */
  readonly wakeMs: number;
  /** One read or write of a socket, for any number of frames. Also a dial or a close. Default: 0.08. */
  readonly socketCallMs: number;
  /** Sending or receiving a frame, or running the timers that are due. Default: 0.1. */
  readonly frameMs: number;
  /** Sending or receiving a million bytes. Default: 2. */
  readonly megabyteMs: number;
}

/**
 * Simulates the CPU time that peers use. Without it, peers compute in no time.
 *
 * - Every runnable process, including competing programs, gets an equal share of the CPU, up to one core.
 * - A process runs in turns of its event loop. A turn runs any due timer, and reads up to 64 KiB from one socket. Its
 *   output is sent when it ends, and other inputs and timers wait until then.
 * - Encryption and signing are included, as if the network had a secret. A handshake adds a round trip and uses CPU on
 *   both sides, even if the client has timed out. Further dials to that address wait for it.
 * - Your own code takes no time, and neither do garbage collection and the start of a process. A busy peer accepts
 *   calls at once, and sends the resulting frames in its next turn.
 */
export interface ProcessorModel {
  /** Cores that all peers and seeds share, from 1. `each` gives each of them a core of its own. */
  readonly cores: number | "each";
  /** Changes to {@link workCosts}, each from 0 to 10,000 ms. Default: none. */
  readonly costs?: Partial<WorkCosts> | undefined;
}

/**
 * The default costs: those of Node.js 20 on a small server with two cores, in processes that have just started. Code
 * that has warmed up under load is several times faster.
 */
export const workCosts: WorkCosts = {
  // Measured with X25519 and a certificate that is parsed once.
  handshakeMs: 2.7,
  // Ed25519 of `node:crypto`: a check takes a tenth of a millisecond, and signing less than half of that.
  signMs: 0.04,
  verifyMs: 0.1,
  // A bare TLS mesh of 16 to 128 processes spends 0.31 to 0.38 ms on a message: a write, a wake-up and a read.
  wakeMs: 0.15,
  socketCallMs: 0.08,
  // Calibrated so that 16 peers use as much of a core under the fleet workload as real processes were measured to.
  frameMs: 0.1,
  // AES-256-GCM of `node:crypto`, into a new buffer.
  megabyteMs: 2,
};

/** Maximum number of cores. No run has more peers than this. */
export const coresMax = 1_000_000;
/** Highest cost of any kind of work, in milliseconds. With more, no link would come up. */
const costMaxMs = 10_000;

/** Throws a RangeError that names the first invalid value, or `bad-option` for an unknown name. */
export function checkProcessors(model: ProcessorModel): void {
  checkNames(model, { cores: true, costs: true }, "processors");
  const { cores, costs = {} } = model;
  if (cores !== "each" && !(Number.isInteger(cores) && cores >= 1 && cores <= coresMax)) {
    throw new RangeError(`processors.cores must be "each" or a whole number from 1 to ${coresMax}, not ${cores}`);
  }
  checkNames(costs, workCosts, "processors.costs");
  for (const [name, ms] of Object.entries(costs)) {
    if (!(typeof ms === "number" && ms >= 0 && ms <= costMaxMs)) {
      throw new RangeError(`processors.costs.${name} must be from 0 to ${costMaxMs}, not ${ms}`);
    }
  }
}
