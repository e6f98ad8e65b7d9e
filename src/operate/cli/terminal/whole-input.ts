/** Reads standard input as one payload, for commands that are given `-` as their text. */
import { peerDefaults } from "../../../protocol/core/config.ts";
import { usageFailure } from "../failure.ts";

/** Reads all of standard input. Throws a {@link Failure} if it is larger than a message may be. */
export async function wholeInput(): Promise<Uint8Array> {
  const { maxPayloadBytes } = peerDefaults;
  const pieces: Buffer[] = [];
  let bytes = 0;
  for await (const piece of process.stdin) {
    pieces.push(piece as Buffer);
    bytes += (piece as Buffer).length;
    if (bytes > maxPayloadBytes)
      throw usageFailure(`a message can have at most ${maxPayloadBytes} bytes, and this input has more`);
  }
  return Buffer.concat(pieces);
}
