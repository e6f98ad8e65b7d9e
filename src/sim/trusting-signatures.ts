/** Signatures without cryptography, which would take most of a run's time. */
import { proofBytes } from "../protocol/core/model/record.ts";
import type { Signatures } from "../protocol/core/model/signatures.ts";

const emptyProof = new Uint8Array(proofBytes);

/** Makes a core sign and verify everything that it would with a secret, but accepts every statement. */
export const trustingSignatures: Signatures = {
  isSigning: true,
  // Map entries get a dummy proof, because an entry without one would skip the verification queue.
  sign: (statement) => ("key" in statement ? { ...statement, proof: emptyProof } : statement),
  verify: () => "believed",
};
