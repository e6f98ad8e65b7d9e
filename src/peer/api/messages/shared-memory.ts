/**
 * Lets small payloads share a buffer without endangering each other.
 *
 * A buffer for each small payload costs more than the rest of its delivery. But an application that transfers
 * `payload.buffer` to a worker thread empties every view of that buffer. So a shared buffer is marked as
 * untransferable, as Node.js does with the pool behind its own small Buffers. A transfer then throws. Where the mark
 * does not work, as in browsers, nothing is shared.
 */
import type { Sharing } from "../../../protocol/core/model/batch.ts";

/**
 * Larger payloads have a buffer of their own. Transferring those is worthwhile, and allocating is cheap compared with
 * copying them.
 */
const sharedMaxBytes = 4_095;

/** The globals that are used here. This file also runs in browsers, so it can't import from Node.js. */
interface Runtime {
  readonly process?: { getBuiltinModule?(name: string): { markAsUntransferable(memory: ArrayBuffer): void } };
  structuredClone(value: unknown, options: { transfer: ArrayBuffer[] }): unknown;
}

let detected: Sharing | undefined;

/** How payloads may share a buffer in this runtime. */
export function sharing(): Sharing {
  detected ??= detectSharing(globalThis as unknown as Runtime);
  return detected;
}

/**
 * Tests whether `markAsUntransferable` works, because some versions of Bun and Deno have the function but don't
 * implement it.
 */
export function detectSharing(runtime: Runtime): Sharing {
  const memory = new ArrayBuffer(1);
  let protect: Sharing["protect"] | undefined;
  try {
    const mark = runtime.process?.getBuiltinModule?.("node:worker_threads").markAsUntransferable;
    mark?.(memory);
    protect = mark;
    runtime.structuredClone(memory, { transfer: [memory] });
  } catch {
    // Either the mark is not implemented, or it has made the runtime refuse the transfer.
  }
  if (protect === undefined || memory.byteLength === 0) return { maxBytes: -1, protect() {} };
  return { maxBytes: sharedMaxBytes, protect };
}
