/** What others can know of the work of a virtual process, and how signatures become part of it. */
import type { Signatures } from "../../core/model/signatures.js";

/** The work of one process since its start. */
export interface Work {
  /** Processor time, in milliseconds. */
  readonly busyMs: number;
  /** The part of it that served no message of the application. */
  readonly upkeepMs: number;
  /** Handshakes that it has begun as the dialer. */
  readonly handshakes: number;
  /** Signatures that it has made or checked. */
  readonly signatures: number;
  /** The longest that an input or a timer has waited for its output to leave, since the last call, in milliseconds. */
  takeLagMs(): number;
  /** Adds a signature to the current turn. */
  chargeSignature(cost: "signMs" | "verifyMs"): void;
}

/** The same signatures, at their cost. Without a processor model, there is no `work`, and they stay free. */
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
