/** Memory for batches that are kept. Small pieces share a segment, because a buffer for each costs too much. */

/** Not larger, because one piece that is kept for long keeps its whole segment in memory. */
const segmentBytes = 16_384;

let segment = new ArrayBuffer(segmentBytes);
let used = 0;

/** Browsers have none. */
declare const Buffer: { allocUnsafeSlow(length: number): Uint8Array } | undefined;

/** New memory that may hold old data, because clearing it takes time. Each byte must be written before it is read. */
export function rawMemory(length: number): Uint8Array {
  return typeof Buffer === "undefined" ? new Uint8Array(length) : new Uint8Array(Buffer.allocUnsafeSlow(length).buffer);
}

/** Room for bytes that are kept. The caller must write all of them. */
export function keptMemory(length: number): Uint8Array {
  if (4 * length > segmentBytes) return rawMemory(length);
  if (used + length > segmentBytes) {
    segment = new ArrayBuffer(segmentBytes);
    used = 0;
  }
  used += length;
  return new Uint8Array(segment, used - length, length);
}
