// A payload is a 32-bit id and zeros. The id is `sequence * members + place`, so it is unique and names its publisher.

/** A prime, so that the samples hit all positions in a burst. */
const sampleEvery = 61;

/** A payload of at least four bytes. */
export function payloadOf(id, bytes) {
  const payload = Buffer.allocUnsafe(bytes).fill(0);
  payload.writeUInt32LE(id);
  return payload;
}

/** The id, from any `Uint8Array`. */
export function idOf(payload) {
  return (payload[0] | (payload[1] << 8) | (payload[2] << 16) | (payload[3] << 24)) >>> 0;
}

/** Whether both sides record the time of a message. At full speed, they take samples. */
export function isTimed({ pace }, sequence) {
  return pace !== "full" || sequence % sampleEvery === 0;
}
