/** CPU accounting for a virtual process, including the cost of its signatures. */
import type { Signatures } from "../../protocol/core/model/signatures.ts";

/** The work of one process since its start. */
export interface Work {
  /** CPU time, in milliseconds. */
  readonly busyMs: number;
  /** The part of `busyMs` that was protocol overhead, rather than work on application data. */
  readonly upkeepMs: number;
  /** Handshakes that the process has begun as the dialer. */
  readonly handshakes: number;
  /** Signatures that the process has made or checked. */
  readonly signatures: number;
  /**
   * The longest delay since the last call between an input or a due timer and the resulting output, in milliseconds.
   */
  takeLagMs(): number;
  /** Adds a signature to the current turn. */
  chargeSignature(cost: "signMs" | "verifyMs"): void;
}

/** Wraps signatures so that each operation is charged to `work`. Without a CPU model, they are free. */
export function chargedSignatures(signatures: Signatures, work: Work | undefined): Signatures {
  if (work === undefined) return signatures;
  return {
    ...signatures,
    sign(statement) {
      work.chargeSignature("signMs");
      return signatures.sign(statement);
    },
    verify(statement) {
      work.chargeSignature("verifyMs");
      return signatures.verify(statement);
    },
  };
}
