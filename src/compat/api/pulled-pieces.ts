/** A responder of release 0.3 ignores the bytes of a credit, and answers each `next` with one piece. */

/** How many pieces to ask for ahead of the reader: 16 as that release does, but of large ones about 2 MiB. */
export function pullsAheadOf(pieceBytes: number): number {
  return Math.max(2, Math.min(16, 2_097_152 / pieceBytes));
}
