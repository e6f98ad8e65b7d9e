// What this process uses. V8 keeps compiling for minutes, which would look like a leak, so code is counted separately.
import { readdirSync } from "node:fs";
import { json } from "node:stream/consumers";
import { getHeapCodeStatistics, getHeapSnapshot } from "node:v8";

/** The CPU time of all threads so far. */
export function cpuMs() {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

/** The memory that is left after collecting the garbage, and the open descriptors. */
export async function usage({ isExact }) {
  // The second collection waits until the first has freed its buffers.
  globalThis.gc();
  globalThis.gc();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  const descriptors = readdirSync("/proc/self/fd").length;
  return { bufferBytes: arrayBuffers, descriptors, ...(isExact ? await heapBySnapshot() : heapByStatistics(heapUsed)) };
}

/** The statistics miss about a third of what compiling allocates. */
function heapByStatistics(heapUsed) {
  const { code_and_metadata_size: machineCode, bytecode_and_metadata_size: bytecode } = getHeapCodeStatistics();
  return { heapBytes: heapUsed - machineCode - bytecode, codeBytes: machineCode + bytecode };
}

async function heapBySnapshot() {
  const { snapshot, nodes } = await json(getHeapSnapshot());
  const { node_fields: fields, node_types: types } = snapshot.meta;
  const [typeAt, sizeAt] = [fields.indexOf("type"), fields.indexOf("self_size")];
  const sizes = { heapBytes: 0, codeBytes: 0 };
  for (let node = 0; node < nodes.length; node += fields.length) {
    const type = types[typeAt][nodes[node + typeAt]];
    if (["code", "object shape", "hidden"].includes(type)) sizes.codeBytes += nodes[node + sizeAt];
    else if (type !== "native") sizes.heapBytes += nodes[node + sizeAt];
  }
  return sizes;
}
