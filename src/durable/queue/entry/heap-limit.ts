/** Finds out how much this thread can keep in its heap, before either the runtime or the container ends the process. */

import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";
import { resourceLimits } from "node:worker_threads";
import { runtimeName as runtime } from "../../../peer/api/js-runtime.ts";
import { cgroupMemory, type ReadFile } from "../../../peer/net/platform/cgroup-memory.ts";
import { mayReadMemoryLimit } from "../../../peer/net/platform/permissions.ts";

const mebibyte = 1_048_576;
/** The largest young generation that Node.js chooses. */
const youngMaxBytes = 192 * mebibyte;
/** Without a flag, Node.js gives its heap half of a container, up to this size. */
const defaultMaxBytes = 4_096 * mebibyte;
/** The most that a heap can take of a container. The rest is for the runtime, buffers and the young generation. */
const containerShare = 0.75;

/** What a runtime says about its memory. */
export interface MemoryFacts {
  readonly runtime: "node" | "bun" | "deno";
  /** `heap_size_limit`, which includes the young generation. */
  readonly reportedBytes: number;
  /** The limit of the old generation from a flag or the thread's options. 0 if there is none. */
  readonly givenBytes: number;
  /** The container's limit. Without one, it is the machine's memory or more. */
  readonly containerBytes: number;
  /** The container's limit as the runtime reports it, which can be wrong. Node.js sizes its heap by this value. */
  readonly assumedBytes: number;
}

/** Asks the runtime and the kernel. It needs no permission, and never prompts for one. */
export function memoryFacts(read?: ReadFile): MemoryFacts {
  // Deno may not be allowed to read the environment, and ignores this variable.
  const options = runtime === "deno" ? undefined : process.env.NODE_OPTIONS;
  const flags = [options ?? "", ...process.execArgv].join(" ");
  const flag = [...flags.matchAll(/--max[-_]old[-_]space[-_]size[= ](\d+)/g)].at(-1)?.[1];
  const cgroup = cgroupMemory(read);
  const assumedBytes = (mayReadMemoryLimit() && process.constrainedMemory?.()) || Number.POSITIVE_INFINITY;
  const machineBytes = runtime === "bun" ? totalmem() : Number.POSITIVE_INFINITY;
  // The runtime may know of further limits, such as `ulimit`. But on cgroup v1, its figure may be a reservation.
  const otherBytes = cgroup?.version === 1 ? machineBytes : assumedBytes;
  return {
    runtime,
    reportedBytes: getHeapStatistics().heap_size_limit,
    givenBytes: mebibyte * (Number(flag) || (resourceLimits?.maxOldGenerationSizeMb ?? 0)),
    containerBytes: Math.min(cgroup?.limitBytes ?? Number.POSITIVE_INFINITY, otherBytes),
    assumedBytes,
  };
}

/**
 * The limit of the old generation, where long-lived objects end up. V8 reports it only together with the young generation,
 * which can be the larger part of a small heap. So an explicit limit is preferred.
 */
function oldGenerationBytes(facts: MemoryFacts): number {
  const { runtime, reportedBytes, givenBytes, containerBytes, assumedBytes } = facts;
  // Bun's heap has no limit, and the one that it reports follows its peak memory. So the default limit of Node.js is
  // used instead.
  if (runtime === "bun") return givenBytes || Math.min(defaultMaxBytes, containerBytes / 2);
  if (givenBytes > 0 && givenBytes < reportedBytes) return givenBytes;
  // A limit that was set in another way can't be read. So the young generation is subtracted, whose size Node.js derives
  // from the container's memory.
  const youngBytes = runtime === "node" ? assumedBytes / 16 : youngMaxBytes;
  return reportedBytes - Math.min(youngMaxBytes, youngBytes, 0.6 * reportedBytes);
}

/** How large the heap can become, in bytes. */
export function heapLimitOf(facts: MemoryFacts): number {
  return Math.min(oldGenerationBytes(facts), containerShare * facts.containerBytes);
}
