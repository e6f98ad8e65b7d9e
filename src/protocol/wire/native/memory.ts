/**
 * Memory for batches. Small batches share a segment, because a buffer for each costs too much.
 *
 * A large batch has a buffer of its own, which is used again when nothing holds the batch any more: see `hold` in
 * `core/model/batch.ts`. New buffers make V8 run full garbage collections, which can take half of the CPU time with
 * large payloads. Applications never see this memory: they get copies.
 */

/** Segments are small, because one long-lived batch keeps its whole segment in memory. */
const segmentBytes = 16_384;
/** Larger batches have a buffer of their own. */
export const sharedMaxBytes = segmentBytes / 4;
/** Limit for all unused buffers of this process. */
const spareMaxBytes = 8_388_608;

let segment = new ArrayBuffer(segmentBytes);
let used = 0;
/** Unused buffers, by size. */
const spare = new Map<number, ArrayBufferLike[]>();
let spareBytes = 0;

/** `Buffer` does not exist in browsers. */
declare const Buffer: { allocUnsafeSlow(length: number): Uint8Array } | undefined;

/** Memory in a buffer of its own. It may hold old data, so each byte must be written before it is read. */
export function rawMemory(length: number): Uint8Array {
  const size = length > sharedMaxBytes ? roundedUp(length) : length;
  let buffer = spare.get(size)?.pop();
  if (buffer !== undefined) spareBytes -= size;
  else buffer = typeof Buffer === "undefined" ? new ArrayBuffer(size) : Buffer.allocUnsafeSlow(size).buffer;
  return new Uint8Array(buffer, 0, length);
}

/** Allocates memory for retained bytes. The caller must write all of them. */
export function keptMemory(length: number): Uint8Array {
  if (length > sharedMaxBytes) return rawMemory(length);
  if (used + length > segmentBytes) {
    segment = new ArrayBuffer(segmentBytes);
    used = 0;
  }
  used += length;
  return new Uint8Array(segment, used - length, length);
}

/** Recycles memory that this module has allocated. The caller must not use any view of it afterwards. */
export function recycle(bytes: Uint8Array): void {
  if (bytes.length <= sharedMaxBytes || bytes.length > spareMaxBytes) return;
  const size = bytes.buffer.byteLength;
  if (spareBytes + size > spareMaxBytes) {
    // Empty a full pool, or buffers of sizes that are no longer needed would occupy it forever.
    spare.clear();
    spareBytes = 0;
  }
  const buffers = spare.getOrInsertComputed(size, () => []);
  buffers.push(bytes.buffer);
  spareBytes += size;
}

/** Rounds a size up by at most an eighth, so that batches of similar length can reuse each other's buffers. */
function roundedUp(length: number): number {
  const step = 1 << (28 - Math.clz32(length));
  return Math.ceil(length / step) * step;
}
