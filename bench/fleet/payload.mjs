// The payload of the fleet's messages and requests: a header followed by zeros.

/** The id of a burst's payloads, which are counted but not timed. */
export const burstId = -1;

/** `sender` is the index of the sending process. */
export function encode(id, sender, payloadBytes) {
  const payload = Buffer.alloc(payloadBytes);
  payload.writeDoubleLE(id, 0);
  payload.writeUInt16LE(sender, 8);
  return payload;
}

/** The id and the sender, from any `Uint8Array`. */
export function decode(payload) {
  const view = new DataView(payload.buffer, payload.byteOffset);
  return { id: view.getFloat64(0, true), sender: view.getUint16(8, true) };
}
