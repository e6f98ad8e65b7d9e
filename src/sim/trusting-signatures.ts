/** Signatures without cryptography, which would take most of a run's time. */
import { proofBytes } from "../core/model/record.js";
import type { Signatures } from "../core/model/signatures.js";

const emptyProof = new Uint8Array(proofBytes);

/** Makes a core sign and check all that it would with a secret, and believes every statement. */
export const trustingSignatures: Signatures = {
  isSigning: true,
  // Only an entry with a proof waits for its check.
  sign: (statement) => ("key" in statement ? { ...statement, proof: emptyProof } : statement),
  verify: () => "believed",
};
